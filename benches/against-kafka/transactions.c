/* Transactional producers on librdkafka, a thread each, that commit one transaction after the other.
 *
 *   transactions BROKER TOPIC PARTITIONS PRODUCERS SECONDS
 *
 * A transaction has ten records of 100 bytes in each of two partitions. Prints one line of `name value` pairs.
 * Every transaction commits, or the exit code is 1.
 */
#include <librdkafka/rdkafka.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { TIMEOUT_MS = 120000, RECORDS = 20, RECORD_BYTES = 100 };

struct producer {
    pthread_t thread;
    int number;
    long committed;
    double seconds;
};

static const char *broker, *topic;
static int partitions;
static double duration;
static pthread_barrier_t ready;

static double now_seconds(void) {
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static void fail(const char *what, const char *why) {
    fprintf(stderr, "transactions: %s: %s\n", what, why);
    exit(1);
}

static void check(const char *what, rd_kafka_error_t *error) {
    if (error)
        fail(what, rd_kafka_error_string(error));
}

/* Without delivery reports the flush of a commit would notice only every 10 ms that it is done. */
static void on_delivery(rd_kafka_t *client, const rd_kafka_message_t *message, void *opaque) {
    (void)client;
    (void)opaque;
    if (message->err)
        fail("delivery", rd_kafka_err2str(message->err));
}

static rd_kafka_t *open_producer(int number) {
    char id[32], why[512];
    snprintf(id, sizeof id, "bench-%d", number);
    /* Kafka answers CONCURRENT_TRANSACTIONS until its markers are written; the usual backoff would count against it.
     * After AddPartitionsToTxn librdkafka waits 20 ms whatever is set, which only many producers make up for. */
    const char *settings[][2] = {
        {"bootstrap.servers", broker}, {"transactional.id", id}, {"retry.backoff.ms", "1"},
        {"socket.nagle.disable", "true"}, {"log_level", "3"},
    };
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    for (size_t i = 0; i < sizeof settings / sizeof *settings; i++)
        if (rd_kafka_conf_set(conf, settings[i][0], settings[i][1], why, sizeof why) != RD_KAFKA_CONF_OK)
            fail(settings[i][0], why);
    rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
    rd_kafka_t *client = rd_kafka_new(RD_KAFKA_PRODUCER, conf, why, sizeof why);
    if (!client)
        fail("client", why);
    check("init", rd_kafka_init_transactions(client, TIMEOUT_MS));
    return client;
}

static void transact(rd_kafka_t *client, rd_kafka_topic_t *to, int first_partition) {
    static char payload[RECORD_BYTES];
    check("begin", rd_kafka_begin_transaction(client));
    for (int i = 0; i < RECORDS; i++)
        if (rd_kafka_produce(to, (first_partition + i % 2) % partitions, 0, payload, sizeof payload, NULL, 0, NULL) == -1)
            fail("produce", rd_kafka_err2str(rd_kafka_last_error()));
    check("commit", rd_kafka_commit_transaction(client, TIMEOUT_MS));
}

static void *run(void *argument) {
    struct producer *producer = argument;
    rd_kafka_t *client = open_producer(producer->number);
    rd_kafka_topic_t *to = rd_kafka_topic_new(client, topic, NULL);
    /* Without this the client learns of the topic at its next scan, up to a second later. */
    const struct rd_kafka_metadata *metadata;
    rd_kafka_resp_err_t error = rd_kafka_metadata(client, 0, to, &metadata, TIMEOUT_MS);
    if (error)
        fail("metadata", rd_kafka_err2str(error));
    rd_kafka_metadata_destroy(metadata);
    transact(client, to, 2 * producer->number);
    pthread_barrier_wait(&ready);
    double start = now_seconds();
    do {
        transact(client, to, 2 * producer->number);
        producer->committed++;
        producer->seconds = now_seconds() - start;
    } while (producer->seconds < duration);
    rd_kafka_topic_destroy(to);
    rd_kafka_destroy(client);
    return NULL;
}

int main(int count, char **argument) {
    if (count != 6 || atoi(argument[3]) < 1 || atoi(argument[4]) < 1)
        fail("usage", "transactions BROKER TOPIC PARTITIONS PRODUCERS SECONDS");
    broker = argument[1];
    topic = argument[2];
    partitions = atoi(argument[3]);
    int threads = atoi(argument[4]);
    duration = atof(argument[5]);
    struct producer *producers = calloc((size_t)threads, sizeof *producers);
    if (!producers || pthread_barrier_init(&ready, NULL, (unsigned)threads))
        fail("start", "out of memory");
    for (int i = 0; i < threads; i++) {
        producers[i].number = i;
        if (pthread_create(&producers[i].thread, NULL, run, &producers[i]))
            fail("start", "cannot create a thread");
    }
    long committed = 0;
    double per_second = 0;
    for (int i = 0; i < threads; i++) {
        pthread_join(producers[i].thread, NULL);
        committed += producers[i].committed;
        per_second += (double)producers[i].committed / producers[i].seconds;
    }
    printf("transactions %ld per_second %.1f\n", committed, per_second);
    free(producers);
    return 0;
}
