package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
)

func main() {
	authority, err := os.ReadFile("/kafka/ca.crt")
	check(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	client, err := kgo.NewClient(
		kgo.SeedBrokers("tidemark.tidemark.svc:9093"),
		kgo.DialTLSConfig(&tls.Config{RootCAs: roots}),
		kgo.SASL(oauth.Oauth(func(context.Context) (oauth.Auth, error) {
			token, err := os.ReadFile("/kafka/token")
			return oauth.Auth{Token: string(token)}, err
		})),
		kgo.ConsumerGroup("checkout-go"),
		kgo.ConsumeTopics("carts"),
	)
	check(err)
	defer client.Close()

	ctx := context.Background()
	check(client.ProduceSync(ctx, &kgo.Record{Topic: "carts", Value: []byte("hello")}).FirstErr())
	fetches := client.PollRecords(ctx, 1)
	check(fetches.Err())
	fmt.Println(string(fetches.Records()[0].Value))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
