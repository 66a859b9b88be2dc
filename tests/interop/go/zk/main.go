// Scenarios for the Go client github.com/go-zookeeper/zk: calls, watches and locks, with disconnects and
// server restarts. With the arguments `ADDRESS login=USER:PASSWORD`, it logs in and creates a node,
// and then reads each path on its standard input and prints `READ CHILDREN BYTES`.
package main

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"
)

func createAsUser(address, login string) {
	s := open(address, 10*time.Second)
	defer s.Close()
	must("log in", s.AddAuth("digest", []byte(login)))
	fmt.Println("CREATED", s.make("/go", 0))
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		data, _, dataErr := s.Get(input.Text())
		children, _, childrenErr := s.Children(input.Text())
		if err := errors.Join(dataErr, childrenErr); err != nil {
			fmt.Printf("READ failed: %q\n", err)
		} else {
			fmt.Println("READ", len(children), len(data))
		}
	}
}

func main() {
	if login, found := strings.CutPrefix(os.Args[len(os.Args)-1], "login="); found {
		createAsUser(os.Args[1], login)
		return
	}
	newStage(os.Args[1], os.Args[2]).play([]scenario{
		{"an_expired_session_is_told_and_replaced", anExpiredSessionIsToldAndReplaced},
		{"nodes_are_made_read_changed_and_deleted", nodesAreMadeReadChangedAndDeleted},
		{"refusals_have_their_names", refusalsHaveTheirNames},
		{"a_plain_create_accepts_the_container_flag", aPlainCreateAcceptsTheContainerFlag},
		{"acls_are_kept_and_checked", aclsAreKeptAndChecked},
		{"a_multi_is_all_or_nothing", aMultiIsAllOrNothing},
		{"watches_fire_once_and_in_time", watchesFireOnceAndInTime},
		{"watches_are_caught_up_after_a_reconnect", watchesAreCaughtUpAfterAReconnect},
		{"the_lock_lets_one_in_at_a_time", theLockLetsOneInAtATime},
		{"a_protected_node_is_made_once", aProtectedNodeIsMadeOnce},
		{"four_letter_words_are_answered", fourLetterWordsAreAnswered},
		{"many_requests_in_flight_are_answered", manyRequestsInFlightAreAnswered},
	}, []scenario{
		{"a_killed_server_loses_nothing", aKilledServerLosesNothing},
	})
}
