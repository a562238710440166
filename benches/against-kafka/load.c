/* A light load driver on librdkafka: what the Java tools cannot show on two cores, where they are the bottleneck.
 *
 *   load produce BROKER TOPIC PARTITIONS RECORDS RECORD_BYTES BATCH_BYTES ACKS
 *   load consume BROKER TOPIC PARTITIONS RECORDS
 *   load latency BROKER TOPIC PARTITIONS RECORDS_PER_SECOND SECONDS ACKS
 *
 * With LOAD_TLS_CA in the environment it connects with TLS and trusts that file.
 * With LOAD_KEYS above 0 each record has one of so many keys, at random.
 * With LOAD_CONNECTIONS, `produce` has so many producers, which take turns.
 * With the ACKS `default`, `latency` sets no option of the client.
 * Prints one line of `name value` pairs. Records are delivered or the exit code is 1.
 */
#include <librdkafka/rdkafka.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

static double now_seconds(void) {
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static void fail(const char *what, const char *why) {
    fprintf(stderr, "load: %s: %s\n", what, why);
    exit(1);
}

static long delivered, failed, keys, connections;
static double *latencies;

static void on_delivery(rd_kafka_t *client, const rd_kafka_message_t *message, void *opaque) {
    (void)client;
    (void)opaque;
    if (message->err) {
        failed++;
    } else {
        if (latencies)
            latencies[delivered] = now_seconds() - *(double *)message->payload;
        delivered++;
    }
}

static void set(rd_kafka_conf_t *conf, const char *key, const char *value) {
    char why[512];
    if (rd_kafka_conf_set(conf, key, value, why, sizeof why) != RD_KAFKA_CONF_OK)
        fail(key, why);
}

static rd_kafka_t *client(rd_kafka_type_t kind, rd_kafka_conf_t *conf) {
    char why[512];
    const char *authority = getenv("LOAD_TLS_CA");
    if (authority) {
        set(conf, "security.protocol", "SSL");
        set(conf, "ssl.ca.location", authority);
    }
    rd_kafka_t *made = rd_kafka_new(kind, conf, why, sizeof why);
    if (!made)
        fail("client", why);
    return made;
}

static rd_kafka_t *producer(const char *broker, const char *batch_bytes, const char *acks, const char *linger) {
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    set(conf, "bootstrap.servers", broker);
    rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
    if (!strcmp(acks, "default"))
        return client(RD_KAFKA_PRODUCER, conf);
    set(conf, "batch.size", batch_bytes);
    set(conf, "batch.num.messages", "1000000");
    set(conf, "acks", acks);
    set(conf, "linger.ms", linger);
    char kbytes[32];
    snprintf(kbytes, sizeof kbytes, "%ld", 131072 / connections);
    set(conf, "queue.buffering.max.kbytes", kbytes);
    set(conf, "queue.buffering.max.messages", "500000");
    return client(RD_KAFKA_PRODUCER, conf);
}

static void send_record(rd_kafka_t *to, rd_kafka_topic_t *topic, int partition, void *payload, size_t bytes) {
    char key[32];
    size_t key_bytes = keys ? (size_t)snprintf(key, sizeof key, "key-%08ld", random() % keys) : 0;
    while (rd_kafka_produce(topic, partition, RD_KAFKA_MSG_F_COPY, payload, bytes, keys ? key : NULL, key_bytes, NULL) == -1) {
        if (rd_kafka_last_error() != RD_KAFKA_RESP_ERR__QUEUE_FULL)
            fail("produce", rd_kafka_err2str(rd_kafka_last_error()));
        rd_kafka_poll(to, 20);
    }
}

static void finish(rd_kafka_t *to, long expected) {
    rd_kafka_flush(to, 120000);
    if (failed || delivered != expected) {
        fprintf(stderr, "load: %ld of %ld records delivered, %ld failed\n", delivered, expected, failed);
        exit(1);
    }
}

static void produce(char **argument) {
    const char *name = argument[1];
    int partitions = atoi(argument[2]);
    long records = atol(argument[3]);
    size_t bytes = (size_t)atol(argument[4]);
    rd_kafka_t *to[connections];
    rd_kafka_topic_t *topic[connections];
    for (long one = 0; one < connections; one++) {
        to[one] = producer(argument[0], argument[5], argument[6], "5");
        topic[one] = rd_kafka_topic_new(to[one], name, NULL);
    }
    char *payload = malloc(bytes);
    unsigned state = 1;
    for (size_t i = 0; i < bytes; i++)
        payload[i] = (char)(' ' + (state = state * 1664525u + 1013904223u) % 90);
    /* A few records first: metadata, connections and the leader are then known. */
    for (long one = 0; one < connections; one++)
        for (int partition = 0; partition < partitions; partition++)
            send_record(to[one], topic[one], partition, payload, bytes);
    for (long one = 0; one < connections; one++)
        rd_kafka_flush(to[one], 60000);
    delivered = 0;
    double start = now_seconds();
    for (long i = 0; i < records; i++) {
        long turn = i / 64, one = turn / partitions % connections;
        send_record(to[one], topic[one], (int)(turn % partitions), payload, bytes);
        if (i % 256 == 0)
            rd_kafka_poll(to[one], 0);
    }
    for (long one = 1; one < connections; one++)
        rd_kafka_flush(to[one], 120000);
    finish(to[0], records);
    double seconds = now_seconds() - start;
    printf("seconds %.3f mb_per_second %.1f records_per_second %.0f\n", seconds,
           (double)records * (double)bytes / 1e6 / seconds, (double)records / seconds);
}

static void consume(char **argument) {
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    set(conf, "bootstrap.servers", argument[0]);
    set(conf, "queued.max.messages.kbytes", "262144");
    set(conf, "fetch.message.max.bytes", "4194304");
    set(conf, "check.crcs", "false");
    rd_kafka_t *from = client(RD_KAFKA_CONSUMER, conf);
    rd_kafka_topic_t *topic = rd_kafka_topic_new(from, argument[1], NULL);
    rd_kafka_queue_t *queue = rd_kafka_queue_new(from);
    int partitions = atoi(argument[2]);
    long wanted = atol(argument[3]), seen = 0;
    double bytes = 0, start = now_seconds();
    /* Not from RD_KAFKA_OFFSET_BEGINNING: the client would wait half a second before it asks for that. */
    for (int partition = 0; partition < partitions; partition++)
        if (rd_kafka_consume_start_queue(topic, partition, 0, queue))
            fail("consume", rd_kafka_err2str(rd_kafka_last_error()));
    rd_kafka_message_t *batch[4096];
    while (seen < wanted) {
        /* It waits until the batch is full: never for more than there is. */
        long most = wanted - seen < 4096 ? wanted - seen : 4096;
        ssize_t count = rd_kafka_consume_batch_queue(queue, 30000, batch, (size_t)most);
        if (count <= 0)
            fail("consume", "nothing came for 30 seconds");
        for (ssize_t i = 0; i < count; i++) {
            if (!batch[i]->err) {
                seen++;
                bytes += (double)batch[i]->len;
            }
            rd_kafka_message_destroy(batch[i]);
        }
    }
    double seconds = now_seconds() - start;
    printf("seconds %.3f mb_per_second %.1f records_per_second %.0f\n", seconds, bytes / 1e6 / seconds,
           (double)seen / seconds);
    _exit(fflush(stdout));
}

static int ascending(const void *a, const void *b) {
    double x = *(const double *)a, y = *(const double *)b;
    return (x > y) - (x < y);
}

static atomic_bool sending = 1;

/* A thread of its own, so that an acknowledgement is timed when it comes, and not when the next record is sent. */
static void *take_deliveries(void *to) {
    while (sending)
        rd_kafka_poll(to, 100);
    return NULL;
}

/* Spinning would take a core from the broker. */
static void sleep_until(double seconds) {
    struct timespec at = {.tv_sec = (time_t)seconds};
    at.tv_nsec = (long)((seconds - (double)at.tv_sec) * 1e9);
    clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &at, NULL);
}

/* Open loop: a record leaves at its time whether or not earlier ones came back, so a stall is not hidden. */
static void latency(char **argument) {
    int partitions = atoi(argument[2]);
    double rate = atof(argument[3]);
    long records = (long)(rate * atof(argument[4])), warm = (long)rate * 2;
    rd_kafka_t *to = producer(argument[0], "16384", argument[5], "0");
    rd_kafka_topic_t *topic = rd_kafka_topic_new(to, argument[1], NULL);
    char payload[1024] = {0};
    for (int partition = 0; partition < partitions; partition++)
        send_record(to, topic, partition, payload, sizeof payload);
    rd_kafka_flush(to, 60000);
    delivered = 0;
    latencies = calloc((size_t)(records + warm), sizeof *latencies);
    pthread_t deliveries;
    if (!latencies || pthread_create(&deliveries, NULL, take_deliveries, to))
        fail("start", "out of memory");
    prctl(PR_SET_TIMERSLACK, 1UL);
    double start = now_seconds();
    for (long i = 0; i < records + warm; i++) {
        double due = start + (double)i / rate;
        sleep_until(due);
        memcpy(payload, &due, sizeof due);
        send_record(to, topic, (int)(i % partitions), payload, sizeof payload);
    }
    sending = 0;
    pthread_join(deliveries, NULL);
    finish(to, records + warm);
    double *counted = latencies + warm;
    qsort(counted, (size_t)records, sizeof *counted, ascending);
    printf("p50_ms %.3f p99_ms %.3f p999_ms %.3f max_ms %.3f\n", counted[records / 2] * 1e3,
           counted[records * 99 / 100] * 1e3, counted[records * 999 / 1000] * 1e3, counted[records - 1] * 1e3);
}

int main(int count, char **argument) {
    const char *what = count > 1 ? argument[1] : "";
    keys = getenv("LOAD_KEYS") ? atol(getenv("LOAD_KEYS")) : 0;
    connections = getenv("LOAD_CONNECTIONS") ? atol(getenv("LOAD_CONNECTIONS")) : 1;
    if (!strcmp(what, "produce") && count == 9)
        produce(argument + 2);
    else if (!strcmp(what, "consume") && count == 6)
        consume(argument + 2);
    else if (!strcmp(what, "latency") && count == 8)
        latency(argument + 2);
    else
        fail("usage", "see the head of load.c");
    return 0;
}
