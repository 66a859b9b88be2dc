package main

// Runs the scenarios of a peer program and communicates with the test.
// tests/interop/java/stage/src/orana/stage/ScenarioRunner.java describes the protocol. Independent of the
// client library.

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"time"
)

// sideBySide is the maximum number of concurrent scenarios. It is low, because the tests share two
// CPUs.
const sideBySide = 6

// scenario is a test that panics if it fails.
type scenario struct {
	name string
	act  func(*stage)
}

type stage struct {
	address  string
	product  string
	speaking sync.Mutex
	asking   sync.Mutex
	asked    int
	input    *bufio.Scanner
}

// wire is a connection path to the server that a scenario can interrupt. Clients connect to its address.
type wire struct {
	stage   *stage
	address string
}

func newStage(address, product string) *stage {
	return &stage{address: address, product: product, input: bufio.NewScanner(os.Stdin)}
}

// play runs the scenarios of `together` concurrently, then those of `alone` one by one.
func (s *stage) play(together, alone []scenario) {
	seats := make(chan struct{}, sideBySide)
	var playing sync.WaitGroup
	for _, one := range together {
		playing.Add(1)
		seats <- struct{}{}
		go func() {
			defer playing.Done()
			s.perform(one)
			<-seats
		}()
	}
	playing.Wait()
	for _, one := range alone {
		s.perform(one)
	}
	s.say(fmt.Sprintf("SCENARIOS %d", len(together)+len(alone)))
}

func (s *stage) perform(one scenario) {
	begun := time.Now()
	defer func() {
		if wrong := recover(); wrong != nil {
			reason := strings.Join(strings.Fields(fmt.Sprint(wrong)), " ")
			s.say(fmt.Sprintf("SCENARIO %s failed %s%s", one.name, reason, where()))
			return
		}
		s.say(fmt.Sprintf("SCENARIO %s ok %d", one.name, time.Since(begun).Milliseconds()))
	}()
	one.act(s)
}

// where returns the source line of the panic.
func where() string {
	calls := make([]uintptr, 32)
	frames := runtime.CallersFrames(calls[:runtime.Callers(2, calls)])
	for {
		frame, more := frames.Next()
		if file := filepath.Base(frame.File); strings.HasPrefix(frame.Function, "main.") && file != "stage.go" {
			return fmt.Sprintf(" at %s:%d", file, frame.Line)
		}
		if !more {
			return ""
		}
	}
}

func (s *stage) wire() *wire  { return &wire{s, s.ask("wire")} }
func (s *stage) killServer()  { s.ask("kill") }
func (s *stage) startServer() { s.ask("start") }
func (w *wire) cut()          { w.stage.ask("cut " + w.address) }
func (w *wire) restore()         { w.stage.ask("restore " + w.address) }
func (w *wire) blink()        { w.cut(); w.restore() }

// ask sends one request at a time, so the next answer belongs to it.
func (s *stage) ask(question string) string {
	s.asking.Lock()
	defer s.asking.Unlock()
	s.asked++
	s.say(fmt.Sprintf("ASK %d %s", s.asked, question))
	if !s.input.Scan() {
		panic("the test did not answer `" + question + "`")
	}
	_, answer, _ := strings.Cut(s.input.Text(), " ")
	return answer
}

func (s *stage) say(line string) {
	s.speaking.Lock()
	defer s.speaking.Unlock()
	fmt.Println(line)
}

func that(claim string, holds bool) {
	if !holds {
		panic("not true: " + claim)
	}
}

func equal(what string, expected, seen any) {
	if !reflect.DeepEqual(expected, seen) {
		panic(fmt.Sprintf("%s: expected %v, saw %v", what, expected, seen))
	}
}

// busy is the factor for time limits, because other tests run at the same time.
const busy = 4

// becomes waits until the value is the expected one, at most `discardLog` on an idle machine.
func becomes(what string, discardLog time.Duration, expected any, look func() any) {
	patience := busy * discardLog
	deadline := time.Now().Add(patience)
	seen := look()
	for !reflect.DeepEqual(expected, seen) {
		if time.Now().After(deadline) {
			panic(fmt.Sprintf("%s: expected within %v %v, last saw %v", what, patience, expected, seen))
		}
		time.Sleep(20 * time.Millisecond)
		seen = look()
	}
}
