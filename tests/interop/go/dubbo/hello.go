package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"dubbo.apache.org/dubbo-go/v3"
)

const helloInterface = "org.example.peer.Greeter"

// Hello is a minimal service.
type Hello struct{}

// SayHello returns a greeting.
func (h *Hello) SayHello(_ context.Context, name string) (string, error) {
	return "Hello " + name, nil
}

// Reference returns the name of the service within the framework.
func (h *Hello) Reference() string {
	return "Hello"
}

// MethodMapper returns the Java name of the method.
func (h *Hello) MethodMapper() map[string]string {
	return map[string]string{"SayHello": "sayHello"}
}

func startHello(instance *dubbo.Instance, flags arguments) commandHandler {
	offer(instance, helloInterface, &Hello{}, flags)
	return noCommands{}
}

// callHello makes the requested number of calls and exits.
func callHello(instance *dubbo.Instance, flags arguments) commandHandler {
	hello := refer(instance, helloInterface, flags)
	name, is := flags["name"]
	if !is {
		name = "Dubbo"
	}
	call := func() (answer string, err error) {
		err = hello.CallUnary(context.Background(), []any{name}, &answer, "sayHello")
		return answer, err
	}
	await(func() error {
		_, err := call()
		return err
	})
	printLine("READY")
	calls, failed := flags.number("calls", 1), 0
	pace := time.Tick(time.Second / time.Duration(flags.number("rate", 1)))
	for i := range calls {
		if i > 0 {
			<-pace
		}
		if answer, err := call(); err == nil {
			printLine(answer)
		} else {
			failed++
			printLine("ERROR " + strings.ReplaceAll(err.Error(), "\n", " "))
		}
	}
	printLine(fmt.Sprintf("CALLS ok=%d failed=%d", calls-failed, failed))
	leave(failed == 0)
	return nil
}

// await repeats `try` until it succeeds, for up to a minute.
func await(try func() error) {
	deadline := time.Now().Add(time.Minute)
	for {
		err := try()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			panic(err)
		}
		fmt.Fprintln(os.Stderr, "not yet:", err)
		time.Sleep(100 * time.Millisecond)
	}
}

func leave(right bool) {
	if !right {
		os.Exit(1)
	}
	os.Exit(0)
}
