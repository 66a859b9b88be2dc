// A peer with gRPC for Go and the service of talk.proto. It needs no generated code: on the wire, a StringValue is the
// text of a word.
//
//	serve PORT   offers Talk, prints READY, and ends with its standard input
//	check PORT   calls Talk and the health service, prints RESULT ok or the first failure
package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding/gzip"
	health "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

func main() {
	address := "127.0.0.1:" + os.Args[2]
	if os.Args[1] == "check" {
		check(must(grpc.Dial(address, grpc.WithTransportCredentials(insecure.NewCredentials()))))
		return
	}
	go grpc.NewServer(grpc.UnknownServiceHandler(serve)).Serve(must(net.Listen("tcp", address)))
	fmt.Println("READY")
	io.Copy(io.Discard, os.Stdin)
}

func serve(_ any, stream grpc.ServerStream) error {
	name, _ := grpc.MethodFromServerStream(stream)
	method := path.Base(name)
	var texts []string
	for word := new(wrapperspb.StringValue); stream.RecvMsg(word) == nil; {
		texts = append(texts, word.Value)
		var number uint32
		if _, err := fmt.Sscanf(word.Value, "status:%d", &number); err == nil {
			return status.Error(codes.Code(number), word.Value)
		} else if _, err := fmt.Sscanf(word.Value, "sleep:%d", &number); err == nil {
			time.Sleep(time.Duration(number) * time.Millisecond)
		}
		stream.SetTrailer(metadata.Pairs("peer-reply", word.Value))
		for count := map[string]int{"Echo": 1, "Chat": 1, "Count": 2}[method]; count > 0; count-- {
			stream.SendMsg(word)
		}
	}
	if method == "Join" {
		return stream.SendMsg(wrapperspb.String(strings.Join(texts, ",")))
	}
	return nil
}

func check(connection *grpc.ClientConn) {
	state := must(health.NewHealthClient(connection).Check(context.Background(), &health.HealthCheckRequest{}))
	for _, pair := range [][2]string{
		{state.Status.String(), "SERVING"},
		{call(connection, "Echo", "a"), "[a] OK [a]"},
		{call(connection, "Echo", "status:5:missing"), "[] NotFound []"},
		{call(connection, "Count", "a"), "[a a] OK []"},
		{call(connection, "Join", "a", "b"), "[a,b] OK []"},
		{call(connection, "Chat", "a", "bye", "b"), "[a] OK []"},
		{call(connection, "Chat", "a", "throw:no"), "[a] Unknown []"},
		{call(connection, "Missing", "a"), "[] Unimplemented []"},
	} {
		if pair[0] != pair[1] {
			fmt.Println("RESULT", pair[0], "instead of", pair[1])
			return
		}
	}
	fmt.Println("RESULT ok")
}

// call returns the texts of the answers, the status, and the attachment of the reply.
func call(connection *grpc.ClientConn, method string, texts ...string) string {
	kind := &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}
	name := "/org.example.peer.Talk/" + method
	stream := must(connection.NewStream(context.Background(), kind, name, grpc.UseCompressor(gzip.Name)))
	for _, text := range texts {
		word := wrapperspb.String(text)
		// The field `number` is 2.
		word.ProtoReflect().SetUnknown([]byte{0x10, 2})
		stream.SendMsg(word)
	}
	stream.CloseSend()
	var answers []string
	for word := new(wrapperspb.StringValue); ; answers = append(answers, word.Value) {
		if err := stream.RecvMsg(word); err != nil {
			if err == io.EOF {
				err = nil
			}
			return fmt.Sprint(answers, status.Code(err), stream.Trailer().Get("peer-reply"))
		}
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
