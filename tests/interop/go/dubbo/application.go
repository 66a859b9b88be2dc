package main

import (
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"dubbo.apache.org/dubbo-go/v3"
	"dubbo.apache.org/dubbo-go/v3/client"
	"dubbo.apache.org/dubbo-go/v3/common"
	"dubbo.apache.org/dubbo-go/v3/config_center"
	"dubbo.apache.org/dubbo-go/v3/logger"
	"dubbo.apache.org/dubbo-go/v3/protocol"
	"dubbo.apache.org/dubbo-go/v3/registry"
	"dubbo.apache.org/dubbo-go/v3/server"
)

// newInstance starts the framework. An empty address or "N/A" means no registry.
func newInstance(name, address string, byInstance bool) *dubbo.Instance {
	options := []dubbo.InstanceOption{
		dubbo.WithName(name),
		dubbo.WithLogger(logger.WithZap(), logger.WithLevel("info")),
	}
	if !byInstance {
		// The metadata service would listen on all addresses of the machine, with the port of the provider.
		options = append(options, dubbo.WithRemoteMetadata())
	}
	if byInstance {
		_ = os.Setenv("DUBBO_IP_TO_REGISTRY", "127.0.0.1")
		options = append(options, dubbo.WithRegistry(
			registry.WithZookeeper(),
			registry.WithAddress(strings.TrimPrefix(address, "zookeeper://")),
			registry.WithoutUseAsConfigCenter(),
		))
	} else if servers, isNacos := strings.CutPrefix(address, "nacos://"); isNacos {
		servers = strings.Replace(servers, "?backup=", ",", 1)
		var user, password string
		if login, rest, found := strings.Cut(servers, "@"); found {
			user, password, _ = strings.Cut(login, ":")
			servers = rest
		}
		// The registry is the metadata report, too.
		options = append(options, dubbo.WithRegistry(
			registry.WithNacos(),
			registry.WithAddress(servers),
			registry.WithUsername(user),
			registry.WithPassword(password),
			registry.WithRegisterInterface(),
		), dubbo.WithConfigCenter(
			config_center.WithNacos(),
			config_center.WithAddress(servers),
			config_center.WithUsername(user),
			config_center.WithPassword(password),
			config_center.WithDataID(name),
			config_center.WithGroup("dubbo"),
		))
	} else if address != "" && address != "N/A" {
		options = append(options, dubbo.WithRegistry(
			registry.WithZookeeper(),
			registry.WithAddress(strings.TrimPrefix(address, "zookeeper://")),
			registry.WithRegisterInterface(),
			registry.WithoutUseAsMetaReport(),
			registry.WithoutUseAsConfigCenter(),
		))
	}
	instance, err := dubbo.NewInstance(options...)
	if err != nil {
		panic(err)
	}
	return instance
}

// offer exports a service on 127.0.0.1. Its methods come from the type.
func offer(instance *dubbo.Instance, interfaceName string, service any, flags arguments) {
	port := flags.number("port", 20000)
	host := "127.0.0.1"
	if flags["mode"] == "instance" {
		// With a host, v3.3.0 opens the port twice, and its metadata service does not start.
		host = ""
	}
	served, err := instance.NewServer(server.WithServerProtocol(
		protocol.WithDubbo(),
		protocol.WithIp(host),
		protocol.WithPort(port),
	))
	if err != nil {
		panic(err)
	}
	options := []server.ServiceOption{server.WithInterface(interfaceName)}
	if group, is := flags["group"]; is {
		options = append(options, server.WithGroup(group))
	}
	if version, is := flags["version"]; is {
		options = append(options, server.WithVersion(version))
	}
	// Without a description (an empty one is enough), v3.3.0 fails with a nil pointer.
	if err := served.Register(service, &common.ServiceInfo{}, options...); err != nil {
		panic(err)
	}
	go func() {
		if err := served.Serve(); err != nil {
			panic(err)
		}
	}()
	// Serve does not report when the port is open.
	for {
		if connection, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", port)); err == nil {
			_ = connection.Close()
			break
		}
		time.Sleep(50 * time.Millisecond)
	}
	printLine(fmt.Sprintf("READY %d", port))
}

// refer returns a client of the service at the given address, or through the registry. It has no retries,
// because they hide failures.
func refer(instance *dubbo.Instance, interfaceName string, flags arguments, more ...client.ReferenceOption) *client.Connection {
	caller, err := instance.NewClient(
		client.WithClientProtocolDubbo(),
		client.WithClientSerialization("hessian2"),
		client.WithClientRequestTimeout(time.Duration(flags.number("timeout", 5000))*time.Millisecond),
		client.WithClientRetries(0),
		client.WithClientLoadBalanceRoundRobin(),
		client.WithClientNoCheck(),
	)
	if err != nil {
		panic(err)
	}
	var options []client.ReferenceOption
	if address, is := flags["address"]; is {
		options = append(options, client.WithURL(address+"/"+interfaceName))
	}
	if group, is := flags["group"]; is {
		options = append(options, client.WithGroup(group))
	}
	if version, is := flags["version"]; is {
		options = append(options, client.WithVersion(version))
	}
	connection, err := caller.Dial(interfaceName, append(options, more...)...)
	if err != nil {
		panic(err)
	}
	return connection
}

// quiet is for services without commands.
type noCommands struct{}

func (noCommands) command(words []string) {
	panic("unknown command " + words[0])
}
