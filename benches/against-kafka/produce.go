// The producer of franz-go as a load for run, with its defaults but for compression. It is used like Produce.java.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	records, value := must(strconv.Atoi(os.Args[2])), make([]byte, must(strconv.Atoi(os.Args[3])))
	ctx := context.Background()
	for topics := bufio.NewScanner(os.Stdin); topics.Scan(); {
		client := must(kgo.NewClient(kgo.SeedBrokers(os.Args[1]), kgo.DefaultProduceTopic(topics.Text()),
			kgo.ProducerBatchCompression(kgo.NoCompression())))
		must(client.ProduceSync(ctx, kgo.SliceRecord(value)).First())
		start := time.Now()
		for sent := range records {
			record := kgo.KeySliceRecord([]byte(strconv.Itoa(sent)), value)
			client.Produce(ctx, record, func(record *kgo.Record, err error) { must(record, err) })
		}
		must(0, client.Flush(ctx))
		fmt.Printf("mb_per_second %.1f\n", float64(records*len(value))/1e6/time.Since(start).Seconds())
		client.Close()
	}
}
