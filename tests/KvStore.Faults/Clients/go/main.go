// Makes the calls that it reads from standard input with etcd's Go client, and writes the answers to standard output.
// ProgramClient.cs describes the lines. The arguments are the folder of the certificates, and the endpoints.
package main

import (
	"bufio"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const lockSeconds = 3

type message interface {
	Marshal() ([]byte, error)
}

// An answer that is no message of the protocol.
type text string

func (answer text) Marshal() ([]byte, error) { return []byte(answer), nil }

type heldLock struct {
	session *concurrency.Session
	mutex   *concurrency.Mutex
}

var (
	client  *clientv3.Client
	cancels sync.Map // the ID of an open call -> its context.CancelFunc
	locks   sync.Map // the key of a lock -> its heldLock
)

func main() {
	client = connect(os.Args[1], os.Args[2:])
	fmt.Println("ready")
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		words := strings.Split(lines.Text(), " ")
		id, method := words[0], words[1]
		if method == "Cancel" {
			if cancel, isOpen := cancels.Load(id); isOpen {
				cancel.(context.CancelFunc)()
			}
			continue
		}
		milliseconds, err := strconv.Atoi(words[2])
		must(err)
		request, err := base64.StdEncoding.DecodeString(words[3])
		must(err)
		ctx, cancel := context.WithTimeout(context.Background(), time.Duration(milliseconds)*time.Millisecond)
		cancels.Store(id, cancel)
		go func() {
			defer cancel()
			defer cancels.Delete(id)
			answer, err := call(ctx, id, method, request)
			if err != nil {
				fmt.Println(id, "error", uint32(codeOf(err)), strings.ReplaceAll(err.Error(), "\n", " "))
				return
			}
			write(id, "answer", answer)
		}()
	}
	must(lines.Err())
}

func connect(folder string, endpoints []string) *clientv3.Client {
	files := transport.TLSInfo{
		TrustedCAFile: filepath.Join(folder, "ca.crt"),
		CertFile:      filepath.Join(folder, "client.crt"),
		KeyFile:       filepath.Join(folder, "client.key"),
	}
	tls, err := files.ClientConfig()
	must(err)
	connected, err := clientv3.New(clientv3.Config{
		Endpoints:            endpoints,
		TLS:                  tls,
		DialKeepAliveTime:    10 * time.Second,
		DialKeepAliveTimeout: 3 * time.Second,
		Logger:               zap.NewNop(),
	})
	must(err)
	return connected
}

func call(ctx context.Context, id, method string, request []byte) (message, error) {
	switch method {
	case "Put":
		done, err := client.Do(ctx, putOf(parse(request, &pb.PutRequest{})))
		return (*pb.PutResponse)(done.Put()), err
	case "Range":
		done, err := client.Do(ctx, getOf(parse(request, &pb.RangeRequest{})))
		return (*pb.RangeResponse)(done.Get()), err
	case "DeleteRange":
		done, err := client.Delete(ctx, string(parse(request, &pb.DeleteRangeRequest{}).Key), clientv3.WithPrevKV())
		return (*pb.DeleteRangeResponse)(done), err
	case "Txn":
		txn := parse(request, &pb.TxnRequest{})
		done, err := client.Txn(ctx).
			If(clientv3.Cmp(*txn.Compare[0])).
			Then(putOf(txn.Success[0].GetRequestPut())).
			Else(getOf(txn.Failure[0].GetRequestRange())).
			Commit()
		return (*pb.TxnResponse)(done), err
	case "LeaseGrant":
		done, err := client.Grant(ctx, parse(request, &pb.LeaseGrantRequest{}).TTL)
		if err != nil {
			return nil, err
		}
		return &pb.LeaseGrantResponse{Header: done.ResponseHeader, ID: int64(done.ID), TTL: done.TTL}, nil
	case "LeaseKeepAlive":
		done, err := client.KeepAliveOnce(ctx, clientv3.LeaseID(parse(request, &pb.LeaseKeepAliveRequest{}).ID))
		if err != nil {
			return nil, err
		}
		return &pb.LeaseKeepAliveResponse{Header: done.ResponseHeader, ID: int64(done.ID), TTL: done.TTL}, nil
	case "LeaseRevoke":
		done, err := client.Revoke(ctx, clientv3.LeaseID(parse(request, &pb.LeaseRevokeRequest{}).ID))
		return (*pb.LeaseRevokeResponse)(done), err
	case "Watch":
		return nil, watch(ctx, id, parse(request, &pb.WatchRequest{}).GetCreateRequest())
	case "Lock":
		return lock(ctx, string(request))
	case "Unlock":
		return text(""), unlock(ctx, string(request))
	}
	panic("unknown method " + method)
}

func putOf(put *pb.PutRequest) clientv3.Op {
	return clientv3.OpPut(string(put.Key), string(put.Value), clientv3.WithLease(clientv3.LeaseID(put.Lease)), clientv3.WithPrevKV())
}

func getOf(get *pb.RangeRequest) clientv3.Op {
	options := []clientv3.OpOption{clientv3.WithRange(string(get.RangeEnd)), clientv3.WithRev(get.Revision)}
	if get.Serializable {
		options = append(options, clientv3.WithSerializable())
	}
	return clientv3.OpGet(string(get.Key), options...)
}

// Returns why the watch has ended. The client resumes it after a lost connection.
func watch(ctx context.Context, id string, create *pb.WatchCreateRequest) error {
	options := []clientv3.OpOption{clientv3.WithRange(string(create.RangeEnd)), clientv3.WithRev(create.StartRevision), clientv3.WithProgressNotify()}
	if create.PrevKv {
		options = append(options, clientv3.WithPrevKV())
	}
	for got := range client.Watch(ctx, string(create.Key), options...) {
		if got.Err() != nil && got.CompactRevision == 0 {
			return got.Err()
		}
		response := pb.WatchResponse{Header: &got.Header, CompactRevision: got.CompactRevision, Canceled: got.Canceled}
		for _, event := range got.Events {
			response.Events = append(response.Events, (*mvccpb.Event)(event))
		}
		write(id, "event", &response)
	}
	return context.Canceled
}

// Takes the lock with a session of its own, and returns the key that holds it.
func lock(ctx context.Context, name string) (message, error) {
	lease, err := client.Grant(ctx, lockSeconds)
	if err != nil {
		return nil, err
	}
	session, err := concurrency.NewSession(client, concurrency.WithLease(lease.ID), concurrency.WithTTL(lockSeconds))
	if err != nil {
		return nil, err
	}
	mutex := concurrency.NewMutex(session, name)
	if err = mutex.Lock(ctx); err != nil {
		session.Orphan()
		return nil, err
	}
	locks.Store(mutex.Key(), heldLock{session, mutex})
	return text(mutex.Key()), nil
}

func unlock(ctx context.Context, key string) error {
	held, _ := locks.LoadAndDelete(key)
	defer held.(heldLock).session.Orphan()
	return held.(heldLock).mutex.Unlock(ctx)
}

// The client turns a status into one of its own errors, or into that of the context.
func codeOf(err error) codes.Code {
	var known rpctypes.EtcdError
	if errors.As(err, &known) {
		return known.Code()
	}
	if found, isStatus := status.FromError(err); isStatus {
		return found.Code()
	}
	return status.FromContextError(err).Code()
}

func parse[T interface{ Unmarshal([]byte) error }](bytes []byte, request T) T {
	must(request.Unmarshal(bytes))
	return request
}

func write(id, kind string, answer message) {
	bytes, err := answer.Marshal()
	must(err)
	fmt.Println(id, kind, base64.StdEncoding.EncodeToString(bytes))
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
