package main

import (
	"math"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
)

const (
	firstValue   = "first"
	maxCheckTime = time.Minute
)

type outcome int

const (
	succeeded outcome = iota
	conflicted
	unknown
)

// A request replaces `old` with `new`. A read counts as a successful replacement of a value with itself.
type request struct{ old, new string }

var registerModel = porcupine.Model{
	Init: func() any { return firstValue },
	Step: func(value, input, output any) (bool, any) {
		write := input.(request)
		if output == conflicted {
			return value != write.old, value
		}
		return value == write.old, write.new
	},
}

// A history holds the operations of all clients of one register.
type history struct {
	started    time.Time
	lock       sync.Mutex
	operations []porcupine.Operation
	seenValues map[string]bool
	counts     map[outcome]int
}

func newHistory() *history {
	return &history{started: time.Now(), seenValues: map[string]bool{}, counts: map[outcome]int{}}
}

func (h *history) now() int64 {
	return int64(time.Since(h.started))
}

func (h *history) addRead(start int64, value string, isCurrent bool) {
	h.lock.Lock()
	defer h.lock.Unlock()
	h.seenValues[value] = true
	if isCurrent {
		h.add(start, request{old: value, new: value}, succeeded)
	}
}

func (h *history) addWrite(start int64, write request, result outcome) {
	h.lock.Lock()
	defer h.lock.Unlock()
	h.counts[result]++
	h.add(start, write, result)
}

func (h *history) add(start int64, input request, result outcome) {
	h.operations = append(h.operations, porcupine.Operation{Input: input, Call: start, Output: result, Return: h.now()})
}

// check decides the unknown outcomes first, because the checker would have to try each combination of them. Such a
// write has taken effect, at any time after its start, exactly if some client has read its value.
func (h *history) check() porcupine.CheckResult {
	var decided []porcupine.Operation
	for _, operation := range h.operations {
		if operation.Output == unknown {
			if !h.seenValues[operation.Input.(request).new] {
				continue
			}
			operation.Output, operation.Return = succeeded, math.MaxInt64
		}
		decided = append(decided, operation)
	}
	return porcupine.CheckOperationsTimeout(registerModel, decided, maxCheckTime)
}
