module orana.test/interop/grpc

go 1.24

require (
	github.com/golang/protobuf v1.5.3 // indirect
	golang.org/x/net v0.33.0 // indirect
	golang.org/x/sys v0.28.0 // indirect
	golang.org/x/text v0.21.0 // indirect
	google.golang.org/genproto v0.0.0-20230410155749-daa745c078e1 // indirect
	google.golang.org/grpc v1.56.3
	google.golang.org/protobuf v1.33.0
)
