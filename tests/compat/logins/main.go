// Makes the attempts of attempt.ts with franz-go.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"os"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

type attempt struct{ Bootstrap, Mechanism, User, Password, Token, Authority, Identity, Topic string }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func (a attempt) options() []kgo.Opt {
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(must(os.ReadFile(a.Authority)))
	if a.Identity != "" {
		config.Certificates = []tls.Certificate{must(tls.LoadX509KeyPair(a.Identity, a.Identity))}
	}
	options := []kgo.Opt{kgo.SeedBrokers(a.Bootstrap), kgo.DialTLSConfig(config)}
	mechanisms := map[string]sasl.Mechanism{
		"PLAIN":         plain.Auth{User: a.User, Pass: a.Password}.AsMechanism(),
		"SCRAM-SHA-256": scram.Auth{User: a.User, Pass: a.Password}.AsSha256Mechanism(),
		"SCRAM-SHA-512": scram.Auth{User: a.User, Pass: a.Password}.AsSha512Mechanism(),
		"OAUTHBEARER":   oauth.Auth{Token: a.Token}.AsMechanism(),
	}
	if mechanism, ok := mechanisms[a.Mechanism]; ok {
		options = append(options, kgo.SASL(mechanism))
	}
	return options
}

func (a attempt) outcome() string {
	ctx := context.Background()
	producer := must(kgo.NewClient(a.options()...))
	defer producer.Close()
	if err := producer.Ping(ctx); err != nil {
		return err.Error()
	}
	if err := producer.ProduceSync(ctx, &kgo.Record{Topic: a.Topic, Value: []byte(a.Topic)}).FirstErr(); err != nil {
		return err.Error()
	}
	consumer := must(kgo.NewClient(append(a.options(), kgo.ConsumerGroup(a.Topic), kgo.ConsumeTopics(a.Topic))...))
	defer consumer.Close()
	fetches := consumer.PollRecords(ctx, 1)
	if err := fetches.Err(); err != nil {
		return err.Error()
	}
	return "read " + string(fetches.Records()[0].Value)
}

func main() {
	var attempts []attempt
	must(0, json.NewDecoder(os.Stdin).Decode(&attempts))
	outcomes := make([]string, len(attempts))
	var running sync.WaitGroup
	for i, a := range attempts {
		running.Go(func() { outcomes[i] = a.outcome() })
	}
	running.Wait()
	must(0, json.NewEncoder(os.Stdout).Encode(outcomes))
}
