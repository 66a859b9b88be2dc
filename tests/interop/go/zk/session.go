package main

// Opens clients for the scenarios and records the states of their connections.

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-zookeeper/zk"
)

var anyone = zk.WorldACL(zk.PermAll)
var roots atomic.Int64

// session is a client with the recorded states of its connection.
type session struct {
	*zk.Conn
	mutex  sync.Mutex
	states []zk.State
}

// quiet discards the log of the client, because standard output is used for the test protocol.
type discardLog struct{}

func (discardLog) Printf(string, ...any) {}

func open(address string, timeout time.Duration) *session {
	opened := &session{}
	conn, _, err := zk.Connect([]string{address}, timeout, zk.WithLogger(discardLog{}), zk.WithEventCallback(func(event zk.Event) {
		if event.Type == zk.EventSession {
			opened.mutex.Lock()
			defer opened.mutex.Unlock()
			opened.states = append(opened.states, event.State)
		}
	}))
	that("connect", err == nil)
	opened.Conn = conn
	becomes("a session is granted", 20*time.Second, zk.StateHasSession, func() any { return conn.State() })
	return opened
}

func (s *session) hasState(state zk.State) bool {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for _, states := range s.states {
		if states == state {
			return true
		}
	}
	return false
}

func (s *session) forget() {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.states = nil
}

// back waits until the connection was lost and the session is restored.
func (s *session) back() {
	becomes("the session comes back", 20*time.Second, true, func() any {
		return s.hasState(zk.StateDisconnected) && s.State() == zk.StateHasSession
	})
}

func (s *session) make(path string, flags int32) string {
	made, err := s.Create(path, nil, flags, anyone)
	must("create "+path, err)
	return made
}

func root(s *session, name string) string {
	return s.make(fmt.Sprintf("/go-%s-%d", name, roots.Add(1)), 0)
}

func must(what string, err error) {
	if err != nil {
		panic(fmt.Sprintf("%s: %v", what, err))
	}
}

func event(events <-chan zk.Event) string {
	select {
	case states := <-events:
		return states.Type.String() + " " + states.Path
	case <-time.After(busy * 10 * time.Second):
		return "nothing"
	}
}

func silent(what string, events <-chan zk.Event) {
	select {
	case states := <-events:
		panic(fmt.Sprintf("%s: unexpected event %v", what, states))
	default:
	}
}
