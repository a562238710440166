package main

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark.dev/tests/clients/protocol"
)

// A session is a transactional producer and a member of a group. It commits the offsets of what it has read, and no others.
type session struct{ *kgo.GroupTransactSession }

func (a *adapter) begin(c *protocol.Command) error {
	if a.sessions[c.ID] == nil {
		made, err := kgo.NewGroupTransactSession(append(a.base(),
			kgo.TransactionalID(c.ID),
			kgo.TransactionTimeout(protocol.TransactionTimeout),
			kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.ConsumerGroup(c.Group),
			kgo.ConsumeTopics(c.Topic),
			kgo.SessionTimeout(protocol.Patience),
			kgo.FetchMaxWait(200*time.Millisecond),
		)...)
		if err != nil {
			return err
		}
		a.sessions[c.ID] = &session{made}
	}
	return a.sessions[c.ID].Begin()
}

func (s *session) send(ctx context.Context, c *protocol.Command) error {
	var records []*kgo.Record
	for _, value := range c.Values {
		records = append(records, &kgo.Record{Topic: c.Topic, Partition: c.Partition, Value: []byte(value)})
	}
	return s.ProduceSync(ctx, records...).FirstErr()
}

func (s *session) readUpTo(ctx context.Context, offset int64) error {
	for {
		fetches := s.PollRecords(ctx, 1)
		if err := fetches.Err(); err != nil {
			return err
		}
		for _, record := range fetches.Records() {
			if record.Offset+1 >= offset {
				return nil
			}
		}
	}
}

func (s *session) end(ctx context.Context, commit bool) error {
	committed, err := s.End(ctx, kgo.TransactionEndTry(commit))
	if err == nil && committed != commit {
		return errors.New("the session aborted the transaction")
	}
	return err
}
