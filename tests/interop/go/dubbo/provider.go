package main

import (
	"context"
	"fmt"
	"time"

	"dubbo.apache.org/dubbo-go/v3"
)

// Greeter returns its port and the name, so that the caller knows which provider answered.
type Greeter struct {
	port int
}

// Greet returns after the given time.
func (g *Greeter) Greet(_ context.Context, name string, millis int32) (string, error) {
	time.Sleep(time.Duration(millis) * time.Millisecond)
	return fmt.Sprintf("%d %s", g.port, name), nil
}

// Reference returns the name of the service within the framework.
func (g *Greeter) Reference() string {
	return "Greeter"
}

// MethodMapper returns the Java names of the methods.
func (g *Greeter) MethodMapper() map[string]string {
	return map[string]string{"Greet": "greet"}
}

func startProvider(instance *dubbo.Instance, flags arguments) commandHandler {
	offer(instance, greeterInterface, &Greeter{port: flags.number("port", 20000)}, flags)
	return noCommands{}
}
