<?xml version="1.0" encoding="UTF-8"?>
<!-- LocalTieredStorage of Kafka's own tests, a remote storage in a folder, for the broker of kafka-3.9. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>dev.tidemark.tests</groupId>
  <artifactId>kafka-tiered</artifactId>
  <version>3.9.2</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>org.apache.kafka</groupId>
      <artifactId>kafka-storage</artifactId>
      <version>3.9.2</version>
      <classifier>test</classifier>
      <exclusions>
        <exclusion>
          <groupId>*</groupId>
          <artifactId>*</artifactId>
        </exclusion>
      </exclusions>
    </dependency>
  </dependencies>
</project>
