// Clients that compete for one znode and one Nacos config with compare-and-set, for the chaos test.
//
// The arguments are `HOST USER PASSWORD`. At the line `CHECK`, the clients stop, and the program prints for each protocol:
//
//	HISTORY PROTOCOL SUCCESSES CONFLICTS UNKNOWN_OUTCOMES Ok|Illegal|Unknown
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"math/rand"
	"os"
	"sync"
	"time"
)

const (
	clientsPerProtocol = 3
	maxPause           = 600 * time.Millisecond
)

// A register is one client's access to the shared value. No value is written twice.
type register interface {
	// read returns the value, and whether the protocol promises that it is current.
	read() (value string, isCurrent bool, err error)
	// replace writes a value if the register still has the one that read last returned.
	replace(value string) outcome
}

func main() {
	login := login{host: os.Args[1], user: os.Args[2], password: os.Args[3]}
	protocols := map[string]func() (register, error){"zookeeper": login.openZnode, "nacos": login.openConfig}
	histories := map[string]*history{}
	running, stop := context.WithCancel(context.Background())
	var clients sync.WaitGroup
	for protocol, open := range protocols {
		recorded := newHistory()
		histories[protocol] = recorded
		for client := range clientsPerProtocol {
			shared, err := open()
			if err != nil {
				log.Fatalf("%s: %v", protocol, err)
			}
			clients.Add(1)
			go func() {
				defer clients.Done()
				compete(running, client, shared, recorded)
			}()
		}
	}
	fmt.Println("READY")

	bufio.NewScanner(os.Stdin).Scan()
	stop()
	clients.Wait()
	for protocol, recorded := range histories {
		counts := recorded.counts
		fmt.Println("HISTORY", protocol, counts[succeeded], counts[conflicted], counts[unknown], recorded.check())
	}
	// The test takes an exit for a crash.
	bufio.NewScanner(os.Stdin).Scan()
}

// compete ends with a read, which shows whether the last write with an unknown outcome has taken effect.
func compete(running context.Context, client int, shared register, recorded *history) {
	for number := 0; ; number++ {
		time.Sleep(time.Duration(rand.Int63n(int64(maxPause))))
		start := recorded.now()
		old, isCurrent, err := shared.read()
		if err != nil {
			continue
		}
		recorded.addRead(start, old, isCurrent)
		if running.Err() != nil {
			return
		}
		// Another client may get in between.
		time.Sleep(time.Duration(rand.Int63n(int64(maxPause / 4))))
		write := request{old: old, new: fmt.Sprintf("%d-%d", client, number)}
		start = recorded.now()
		recorded.addWrite(start, write, shared.replace(write.new))
	}
}
