// A peer with the configuration client of github.com/nacos-group/nacos-sdk-go. The protocol is described in
// tests/interop/java/nacosclient/src/org/orana/interop/NacosConfigPeer.java.
package main

import (
	"bufio"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nacos-group/nacos-sdk-go/v2/clients"
	"github.com/nacos-group/nacos-sdk-go/v2/clients/config_client"
	"github.com/nacos-group/nacos-sdk-go/v2/common/constant"
	"github.com/nacos-group/nacos-sdk-go/v2/vo"
)

var speaking sync.Mutex

func main() {
	configs, err := connect(os.Args[1], os.Args[2:])
	if err != nil {
		printLine("ERROR %v", err)
		os.Exit(1)
	}
	printLine("READY")
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		if err := execute(configs, strings.Fields(input.Text())); err != nil {
			printLine("ERROR %v", err)
		}
	}
	configs.CloseClient()
}

func connect(address string, options []string) (config_client.IConfigClient, error) {
	host, port, _ := strings.Cut(address, ":")
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return nil, err
	}
	settings := map[string]string{}
	for _, option := range options {
		key, value, _ := strings.Cut(option, "=")
		settings[key] = value
	}
	// The client writes its files to the working directory, which belongs to this program.
	client := constant.NewClientConfig(
		constant.WithTimeoutMs(5_000),
		constant.WithLogDir("log"),
		constant.WithCacheDir("cache"),
		constant.WithNotLoadCacheAtStart(true),
		constant.WithDisableUseSnapShot(true),
		constant.WithNamespaceId(settings["namespace"]),
		constant.WithUsername(settings["username"]),
		constant.WithPassword(settings["password"]),
	)
	return clients.NewConfigClient(vo.NacosClientParam{
		ClientConfig:  client,
		ServerConfigs: []constant.ServerConfig{*constant.NewServerConfig(host, number)},
	})
}

func execute(configs config_client.IConfigClient, words []string) error {
	param := vo.ConfigParam{DataId: words[1], Group: words[2]}
	switch words[0] {
	case "PUBLISH":
		param.Content = words[3]
		done, err := configs.PublishConfig(param)
		return answer(err, "PUBLISHED %v", done)
	case "REPLACE":
		param.Content, param.CasMd5 = words[3], words[4]
		done, err := configs.PublishConfig(param)
		printLine("PUBLISHED %v", done && err == nil)
		return nil
	case "GET":
		text, err := configs.GetConfig(param)
		// The client limits its own queries for each key.
		for err != nil && strings.Contains(err.Error(), "is limited") {
			time.Sleep(200 * time.Millisecond)
			text, err = configs.GetConfig(param)
		}
		if err != nil && strings.Contains(err.Error(), "not exist") {
			err = nil
		}
		return answer(err, "TEXT %s", text)
	case "REMOVE":
		done, err := configs.DeleteConfig(param)
		return answer(err, "REMOVED %v", done)
	case "LISTEN":
		param.OnChange = func(_, group, id, text string) {
			printLine("CHANGED %s %s %s", id, group, text)
		}
		return answer(configs.ListenConfig(param), "LISTENING")
	default:
		return fmt.Errorf("unknown command %s", words[0])
	}
}

func answer(err error, format string, values ...any) error {
	if err == nil {
		printLine(format, values...)
	}
	return err
}

func printLine(format string, values ...any) {
	speaking.Lock()
	defer speaking.Unlock()
	fmt.Printf(format+"\n", values...)
}
