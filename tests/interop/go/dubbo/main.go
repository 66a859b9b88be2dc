// A dubbo-go application that a test controls through standard input and output. Commands and output are
// those of the Java programs of org.orana.interop:
//
//	provider registry=HOST:PORT name=APPLICATION port=PORT
//	consumer registry=HOST:PORT name=APPLICATION [rate=CALLS_PER_SECOND] [timeout=MILLIS]
//
// and of org.example.peer, with the flags of Application.java:
//
//	greeter-provider, greeter-consumer [--name TEXT] [--calls N] [--rate N]
//	corpus-provider, corpus-consumer [--only PREFIX,...] [--except PREFIX,...]
package main

import (
	"bufio"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
)

// The name of the Java interface.
const greeterInterface = "org.orana.interop.Greeter"

type arguments map[string]string

// parse accepts `key=value` and `--key value`.
func parse(flags []string) arguments {
	parsed := arguments{}
	for i := 0; i < len(flags); i++ {
		if flag, is := strings.CutPrefix(flags[i], "--"); is {
			i++
			parsed[flag] = flags[i]
			continue
		}
		key, value, _ := strings.Cut(flags[i], "=")
		parsed[key] = value
	}
	return parsed
}

func (a arguments) text(key string) string {
	value, flags := a[key]
	if !flags {
		panic("the argument " + key + "=... is missing")
	}
	return value
}

func (a arguments) number(key string, otherwise int) int {
	value, flags := a[key]
	if !flags {
		return otherwise
	}
	number, err := strconv.Atoi(value)
	if err != nil {
		panic(err)
	}
	return number
}

// commanded handles commands, one per line.
type commandHandler interface {
	command(words []string)
}

func main() {
	role, flags := os.Args[1], parse(os.Args[2:])
	name, named := flags["application"]
	if !named {
		name = flags.text("name")
	}
	instance := newInstance(name, flags["registry"], flags["mode"] == "instance")
	var handler commandHandler
	switch role {
	case "provider":
		handler = startProvider(instance, flags)
	case "consumer":
		handler = startConsumer(instance, flags)
	case "greeter-provider":
		handler = startHello(instance, flags)
	case "greeter-consumer":
		handler = callHello(instance, flags)
	case "corpus-provider":
		handler = startCorpus(instance, flags)
	case "corpus-consumer":
		handler = callCorpus(instance, flags)
	default:
		panic("unknown role " + role)
	}
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		handler.command(strings.Fields(lines.Text()))
	}
}

var speaking sync.Mutex

// say prints a line for the test. The log of the framework also goes to standard output; its lines start
// with a date.
func printLine(line string) {
	speaking.Lock()
	defer speaking.Unlock()
	fmt.Println(line)
}
