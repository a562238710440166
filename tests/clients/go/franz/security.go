package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"log"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// security is TLS and SASL as the environment asks for them; ../../adapter.rs lists the variables.
func security() (options []kgo.Opt) {
	if file := os.Getenv("KAFKA_TLS_CA"); file != "" {
		options = append(options, kgo.DialTLSConfig(encryption(file)))
	}
	if name := os.Getenv("KAFKA_SASL_MECHANISM"); name != "" {
		options = append(options, kgo.SASL(mechanism(name)))
	}
	return options
}

func encryption(authorities string) *tls.Config {
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	if pem, err := os.ReadFile(authorities); err != nil || !config.RootCAs.AppendCertsFromPEM(pem) {
		log.Fatalf("no certificate in %s: %v", authorities, err)
	}
	if file := os.Getenv("KAFKA_TLS_CLIENT"); file != "" {
		pair, err := tls.LoadX509KeyPair(file, file)
		if err != nil {
			log.Fatal(err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config
}

func mechanism(name string) sasl.Mechanism {
	user, password := os.Getenv("KAFKA_SASL_USERNAME"), os.Getenv("KAFKA_SASL_PASSWORD")
	switch name {
	case "PLAIN":
		return plain.Auth{User: user, Pass: password}.AsMechanism()
	case "SCRAM-SHA-256":
		return scram.Auth{User: user, Pass: password}.AsSha256Mechanism()
	case "SCRAM-SHA-512":
		return scram.Auth{User: user, Pass: password}.AsSha512Mechanism()
	case "OAUTHBEARER":
		return oauth.Oauth(func(context.Context) (oauth.Auth, error) {
			token, err := os.ReadFile(os.Getenv("KAFKA_SASL_TOKEN_FILE"))
			return oauth.Auth{Token: strings.TrimSpace(string(token))}, err
		})
	}
	log.Fatalf("unknown mechanism %s", name)
	return nil
}
