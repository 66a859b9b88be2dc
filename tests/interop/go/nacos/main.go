// A peer with the Go client github.com/nacos-group/nacos-sdk-go. A test sends commands, and the program
// prints the results. tests/interop/python/nacos has the same protocol:
//
//	ADDRESS [username=NAME password=WORD]
//
//	REGISTER SERVICE IP PORT [KEY=VALUE ...]   REGISTERED
//	DEREGISTER SERVICE IP PORT                 DEREGISTERED
//	SUBSCRIBE SERVICE                          SUBSCRIBED, and LIST SERVICE PORT ... on changes
//	SELECT SERVICE                             SELECTED PORT ...
//	METADATA SERVICE PORT KEY                  METADATA VALUE
//
// Failures are printed as ERROR with the reason. The program ends with its standard input.
package main

import (
	"bufio"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/nacos-group/nacos-sdk-go/v2/clients"
	"github.com/nacos-group/nacos-sdk-go/v2/clients/naming_client"
	"github.com/nacos-group/nacos-sdk-go/v2/common/constant"
	"github.com/nacos-group/nacos-sdk-go/v2/model"
	"github.com/nacos-group/nacos-sdk-go/v2/vo"
)

var speaking sync.Mutex

func main() {
	naming, err := connect(os.Args[1], pairs(os.Args[2:]))
	if err != nil {
		printLine("ERROR %v", err)
		os.Exit(1)
	}
	printLine("READY")
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		words := strings.Fields(input.Text())
		if err := execute(naming, words[0], words[1], words[2:]); err != nil {
			printLine("ERROR %v", err)
		}
	}
	naming.CloseClient()
}

func connect(address string, options map[string]string) (naming_client.INamingClient, error) {
	var servers []constant.ServerConfig
	for _, server := range strings.Split(address, ",") {
		host, port, _ := strings.Cut(server, ":")
		number, err := strconv.ParseUint(port, 10, 16)
		if err != nil {
			return nil, err
		}
		servers = append(servers, *constant.NewServerConfig(host, number))
	}
	// The client writes its files to the working directory, which belongs to this program.
	client := constant.NewClientConfig(
		constant.WithTimeoutMs(5_000),
		constant.WithLogDir("log"),
		constant.WithCacheDir("cache"),
		constant.WithNotLoadCacheAtStart(true),
		// Otherwise the client does not report an empty list.
		constant.WithUpdateCacheWhenEmpty(true),
		constant.WithUsername(options["username"]),
		constant.WithPassword(options["password"]),
	)
	return clients.NewNamingClient(vo.NacosClientParam{
		ClientConfig:  client,
		ServerConfigs: servers,
	})
}

func execute(naming naming_client.INamingClient, word, service string, rest []string) error {
	switch word {
	case "REGISTER":
		accepted, err := naming.RegisterInstance(vo.RegisterInstanceParam{
			ServiceName: service,
			Ip:          rest[0],
			Port:        number(rest[1]),
			Metadata:    pairs(rest[2:]),
			Weight:      1,
			Enable:      true,
			Healthy:     true,
			Ephemeral:   true,
		})
		return answerIfAccepted(accepted, err, "REGISTERED")
	case "DEREGISTER":
		accepted, err := naming.DeregisterInstance(vo.DeregisterInstanceParam{
			ServiceName: service,
			Ip:          rest[0],
			Port:        number(rest[1]),
			Ephemeral:   true,
		})
		return answerIfAccepted(accepted, err, "DEREGISTERED")
	case "SUBSCRIBE":
		err := naming.Subscribe(&vo.SubscribeParam{
			ServiceName: service,
			SubscribeCallback: func(instances []model.Instance, err error) {
				printLine("LIST %s%s", service, ports(instances))
			},
		})
		return answer(err, "SUBSCRIBED")
	case "SELECT":
		instances, err := selectHealthy(naming, service)
		return answer(err, "SELECTED"+ports(instances))
	case "METADATA":
		instances, err := selectHealthy(naming, service)
		for _, instance := range instances {
			if instance.Port == number(rest[0]) {
				printLine("METADATA %s", instance.Metadata[rest[1]])
				return nil
			}
		}
		return fmt.Errorf("no instance %s of %s: %v", rest[0], service, err)
	default:
		return fmt.Errorf("unknown command %s", word)
	}
}

// selected returns the healthy instances. The client reports an empty list as an error; here it is none.
func selectHealthy(naming naming_client.INamingClient, service string) ([]model.Instance, error) {
	instances, err := naming.SelectInstances(vo.SelectInstancesParam{ServiceName: service, HealthyOnly: true})
	if err != nil && strings.Contains(err.Error(), "empty") {
		return nil, nil
	}
	return instances, err
}

func answer(err error, line string) error {
	if err == nil {
		printLine("%s", line)
	}
	return err
}

// The client reports a refusal as false, without an error.
func answerIfAccepted(accepted bool, err error, line string) error {
	if err == nil && !accepted {
		return fmt.Errorf("the server refused the request")
	}
	return answer(err, line)
}

func ports(instances []model.Instance) string {
	var numbers []uint64
	for _, instance := range instances {
		numbers = append(numbers, instance.Port)
	}
	slices.Sort(numbers)
	text := ""
	for _, port := range numbers {
		text += fmt.Sprintf(" %d", port)
	}
	return text
}

func pairs(words []string) map[string]string {
	all := map[string]string{}
	for _, word := range words {
		key, value, _ := strings.Cut(word, "=")
		all[key] = value
	}
	return all
}

func number(word string) uint64 {
	value, err := strconv.ParseUint(word, 10, 16)
	if err != nil {
		panic(err)
	}
	return value
}

func printLine(format string, values ...any) {
	speaking.Lock()
	defer speaking.Unlock()
	fmt.Printf(format+"\n", values...)
}
