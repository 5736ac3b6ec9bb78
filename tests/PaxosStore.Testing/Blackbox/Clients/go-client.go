// Performs the requests of GoClient.cs with etcd's Go client. Each line of the input is a request in JSON, and each
// line of the output is its reply. The program ends with its input.
package main

import (
	"context"
	"encoding/json"
	"io"
	"os"
	"reflect"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.uber.org/zap"
	"google.golang.org/grpc/metadata"
)

type request struct {
	Endpoints []string
	Token     string
	TimeoutMs int
	Key       string
	Value     *string // nil for a get
	Expected  *int64  // the key's revision, for a compare-and-set
}

type reply struct {
	Error       string
	Revision    int64
	Succeeded   bool
	Value       *string
	ModRevision int64
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func connect(endpoints []string) *clientv3.Client {
	// The library logs each failed attempt, and a run has thousands.
	quiet := zap.NewProductionConfig()
	quiet.Level.SetLevel(zap.ErrorLevel)
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, LogConfig: &quiet})
	check(err)
	return client
}

func perform(client *clientv3.Client, r request) (reply, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(r.TimeoutMs)*time.Millisecond)
	defer cancel()
	if r.Token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "token", r.Token)
	}

	switch {
	case r.Value == nil:
		got, err := client.Get(ctx, r.Key)
		if err != nil {
			return reply{}, err
		}
		if len(got.Kvs) == 0 {
			return reply{Revision: got.Header.Revision}, nil
		}
		value := string(got.Kvs[0].Value)
		return reply{Revision: got.Header.Revision, Value: &value, ModRevision: got.Kvs[0].ModRevision}, nil
	case r.Expected == nil:
		put, err := client.Put(ctx, r.Key, *r.Value)
		if err != nil {
			return reply{}, err
		}
		return reply{Revision: put.Header.Revision}, nil
	default:
		unchanged := clientv3.Compare(clientv3.ModRevision(r.Key), "=", *r.Expected)
		txn, err := client.Txn(ctx).If(unchanged).Then(clientv3.OpPut(r.Key, *r.Value)).Commit()
		if err != nil {
			return reply{}, err
		}
		return reply{Revision: txn.Header.Revision, Succeeded: txn.Succeeded}, nil
	}
}

func main() {
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	var client *clientv3.Client
	var endpoints []string
	for {
		var next request
		err := input.Decode(&next)
		if err == io.EOF {
			return
		}
		check(err)

		if !reflect.DeepEqual(endpoints, next.Endpoints) {
			if client != nil {
				client.Close()
			}
			client, endpoints = connect(next.Endpoints), next.Endpoints
		}

		result, err := perform(client, next)
		if err != nil {
			result.Error = err.Error()
		}
		check(output.Encode(result))
	}
}
