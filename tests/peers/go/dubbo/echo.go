package main

import (
	"context"
	"time"

	hessian "github.com/apache/dubbo-go-hessian2"

	"dubbo.apache.org/dubbo-go/v3"
)

const echoInterface = "org.example.peer.Echo"

// Order is the class Order.java, an object of about 1 KB.
type Order struct {
	ID       int64 `hessian:"id"`
	Number   string
	Placed   time.Time
	Paid     bool
	Priority int32
	Total    float64
	Currency string
	CouponID *int64 `hessian:"couponId"`
	Note     string
	Customer *Customer
	ShipTo   *Address
	BillTo   *Address
	Tags     []string
	Lines    []*Line
	History  []int32
}

// JavaClassName returns the name of the Java class.
func (*Order) JavaClassName() string { return "org.example.peer.Order" }

// Customer is the customer of an order.
type Customer struct {
	ID    int64 `hessian:"id"`
	Name  string
	Email string
}

// JavaClassName returns the name of the Java class.
func (*Customer) JavaClassName() string { return "org.example.peer.Order$Customer" }

// Address is a delivery or billing address.
type Address struct {
	Street  string
	City    string
	Zip     string
	Country string
}

// JavaClassName returns the name of the Java class.
func (*Address) JavaClassName() string { return "org.example.peer.Order$Address" }

// Line is an item of the order.
type Line struct {
	Sku      string
	Title    string
	Quantity int32
	Price    float64
}

// JavaClassName returns the name of the Java class.
func (*Line) JavaClassName() string { return "org.example.peer.Order$Line" }

func init() {
	hessian.RegisterPOJO(&Order{})
	hessian.RegisterPOJO(&Customer{})
	hessian.RegisterPOJO(&Address{})
	hessian.RegisterPOJO(&Line{})
}

// Echo is the service for performance measurements.
type Echo struct{}

// Text returns its argument.
func (e *Echo) Text(_ context.Context, x string) (string, error) { return x, nil }

// Order returns its argument.
func (e *Echo) Order(_ context.Context, x *Order) (*Order, error) { return x, nil }

// Reference returns the name of the service within the framework.
func (e *Echo) Reference() string { return "Echo" }

// MethodMapper returns the Java names of the methods.
func (e *Echo) MethodMapper() map[string]string {
	return map[string]string{"Text": "text", "Order": "order"}
}

func startEcho(instance *dubbo.Instance, flags arguments) commandHandler {
	offer(instance, echoInterface, &Echo{}, flags)
	return noCommands{}
}
