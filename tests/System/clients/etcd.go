// Programs that use etcd's Go client. ClientLog.cs describes the lines that they print.
//
//	etcd programs ADDRESS...   one program for each member
//	etcd crowd ADDRESS         many programs on one member, which reconnect and list on SIGHUP
package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/signal"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
	"go.etcd.io/etcd/pkg/transport"
	"google.golang.org/grpc"
)

const (
	leaseSeconds = 10
	pause        = 500 * time.Millisecond
	crowdSize    = 500

	// The library has no time limit for a call. These are the limits of etcdctl and of Kubernetes.
	callTimeout = 5 * time.Second
	listTimeout = time.Minute
)

type program struct {
	*clientv3.Client
	id int
}

func (p program) report(kind string, detail interface{}) {
	fmt.Println("@", time.Now().UnixMilli(), p.id, kind, detail)
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// start returns a program that holds a lock and watches a key, both through one member.
func start(id int, endpoint, key string, options ...grpc.DialOption) program {
	tls, err := transport.TLSInfo{CertFile: "app.crt", KeyFile: "app.key", TrustedCAFile: "ca.crt"}.ClientConfig()
	check(err)
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}, TLS: tls, DialOptions: options})
	check(err)
	session, err := concurrency.NewSession(client, concurrency.WithTTL(leaseSeconds))
	check(err)
	check(concurrency.NewMutex(session, fmt.Sprint(key, "-lock", id)).Lock(context.Background()))
	p := program{client, id}
	go func() {
		<-session.Done()
		p.report("lost", "the session has ended")
	}()
	go p.follow(client.Watch(context.Background(), key))
	return p
}

func (p program) follow(watch clientv3.WatchChan) {
	var err error
	for reply := range watch {
		err = reply.Err()
		for _, event := range reply.Events {
			p.report("saw", event.Kv.ModRevision)
		}
	}
	p.report("ended", err)
}

func (p program) call(kind string, op clientv3.Op, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	p.report(kind, "")
	reply, err := p.Do(ctx, op)
	switch {
	case err != nil:
		p.report("failed", err)
	case op.IsPut():
		p.report("done", reply.Put().Header.Revision)
	case len(reply.Get().Kvs) == 0:
		p.report("done", 0)
	default:
		p.report("done", reply.Get().Kvs[0].ModRevision)
	}
	return err == nil
}

func runProgram(id int, endpoints []string) {
	const key = "/app/go"
	p := start(id, endpoints[id], key)

	// The streams of the watch and the lease stay on their member. New calls go to all members in turn.
	p.SetEndpoints(endpoints...)
	p.report("ready", "")
	for {
		p.call("write", clientv3.OpPut(key, "x"), callTimeout)
		time.Sleep(pause)
		p.call("read", clientv3.OpGet(key), callTimeout)
	}
}

func runCrowd(endpoint string) {
	// The watched key is the first key of the list.
	const key = "/app/crowd/"
	var programs [crowdSize]program
	var connections [crowdSize]atomic.Value
	for id := range programs {
		latest := &connections[id]
		dial := func(ctx context.Context, _ string) (net.Conn, error) {
			connection, err := new(net.Dialer).DialContext(ctx, "tcp", strings.TrimPrefix(endpoint, "https://"))
			if err == nil {
				latest.Store(connection)
			}
			return connection, err
		}
		programs[id] = start(id, endpoint, key, grpc.WithContextDialer(dial))
	}
	for i := 0; i < 100; i++ {
		_, err := programs[0].Put(context.Background(), fmt.Sprint(key, i), strings.Repeat("x", 10_000))
		check(err)
	}
	hangup := make(chan os.Signal, 1)
	signal.Notify(hangup, syscall.SIGHUP)
	programs[0].insist("write", clientv3.OpPut(key, "before"))
	for _, p := range programs {
		p.report("ready", "")
	}

	<-hangup
	var lists sync.WaitGroup
	for _, p := range programs {
		lists.Add(1)
		go func(p program) {
			defer lists.Done()
			connections[p.id].Load().(net.Conn).Close()
			p.insist("read", clientv3.OpGet(key, clientv3.WithPrefix()))
		}(p)
	}
	lists.Wait()
	programs[0].insist("write", clientv3.OpPut(key, "after"))
}

func (p program) insist(kind string, op clientv3.Op) {
	for !p.call(kind, op, listTimeout) {
		time.Sleep(pause)
	}
}

func main() {
	var endpoints []string
	for _, address := range os.Args[2:] {
		endpoints = append(endpoints, "https://"+address+":2379")
	}
	if os.Args[1] == "crowd" {
		runCrowd(endpoints[0])
	} else {
		for id := range endpoints {
			go runProgram(id, endpoints)
		}
	}
	select {}
}
