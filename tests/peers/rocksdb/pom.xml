<?xml version="1.0" encoding="UTF-8"?>
<!-- The default state store of Kafka Streams, in the version that ../kafka-streams depends on. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>dev.tidemark.tests</groupId>
  <artifactId>rocksdb</artifactId>
  <version>10.1.3</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>org.rocksdb</groupId>
      <artifactId>rocksdbjni</artifactId>
      <version>10.1.3</version>
    </dependency>
  </dependencies>
</project>
