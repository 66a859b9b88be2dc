package main

import (
	"crypto/md5"
	"errors"
	"fmt"
	"log"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/nacos-group/nacos-sdk-go/v2/clients"
	"github.com/nacos-group/nacos-sdk-go/v2/clients/config_client"
	"github.com/nacos-group/nacos-sdk-go/v2/common/constant"
	"github.com/nacos-group/nacos-sdk-go/v2/vo"
)

const (
	znodePath = "/chaos-register"
	dataID    = "chaos-register"
	group     = "DEFAULT_GROUP"
	// The Nacos client waits this long before it silently repeats a request.
	nacosRetryDelay = 100 * time.Millisecond
)

type login struct{ host, user, password string }

type znode struct {
	session *zk.Conn
	version int32
}

func (l login) openZnode() (register, error) {
	session, _, err := zk.Connect([]string{l.host + ":2181"}, 10*time.Second, zk.WithLogger(log.Default()))
	if err != nil {
		return nil, err
	}
	if err := session.AddAuth("digest", []byte(l.user+":"+l.password)); err != nil {
		return nil, err
	}
	_, err = session.Create(znodePath, []byte(firstValue), 0, zk.WorldACL(zk.PermAll))
	if err != nil && !errors.Is(err, zk.ErrNodeExists) {
		return nil, err
	}
	return &znode{session: session}, nil
}

// After `sync`, a read is current, unless it belongs to a later session.
func (z *znode) read() (string, bool, error) {
	id := z.session.SessionID()
	_, syncErr := z.session.Sync(znodePath)
	data, stat, err := z.session.Get(znodePath)
	if err != nil {
		return "", false, err
	}
	z.version = stat.Version
	return string(data), syncErr == nil && id == z.session.SessionID(), nil
}

func (z *znode) replace(value string) outcome {
	switch _, err := z.session.Set(znodePath, []byte(value), z.version); {
	case err == nil:
		return succeeded
	case errors.Is(err, zk.ErrBadVersion):
		return conflicted
	default:
		return unknown
	}
}

type config struct {
	client config_client.IConfigClient
	md5    string
}

// The test has published the first value.
func (l login) openConfig() (register, error) {
	client, err := clients.NewConfigClient(vo.NacosClientParam{
		ClientConfig: constant.NewClientConfig(
			constant.WithTimeoutMs(5_000),
			constant.WithLogDir("log"),
			constant.WithCacheDir("cache"),
			constant.WithNotLoadCacheAtStart(true),
			constant.WithDisableUseSnapShot(true),
			constant.WithUsername(l.user),
			constant.WithPassword(l.password),
		),
		ServerConfigs: []constant.ServerConfig{*constant.NewServerConfig(l.host, 8848)},
	})
	return &config{client: client}, err
}

// A member without quorum serves what it has, and the client cannot tell.
func (c *config) read() (string, bool, error) {
	content, err := c.client.GetConfig(vo.ConfigParam{DataId: dataID, Group: group})
	if err == nil && content == "" {
		err = errors.New("the client has no content")
	}
	c.md5 = fmt.Sprintf("%x", md5.Sum([]byte(content)))
	return content, false, err
}

func (c *config) replace(value string) outcome {
	start := time.Now()
	isDone, err := c.client.PublishConfig(vo.ConfigParam{DataId: dataID, Group: group, Content: value, CasMd5: c.md5})
	// A repeated request can conflict with its own first attempt.
	mayBeRepeated := time.Since(start) >= nacosRetryDelay
	switch {
	case isDone && err == nil:
		return succeeded
	case err != nil && strings.Contains(err.Error(), "Cas publish fail") && !mayBeRepeated:
		return conflicted
	default:
		return unknown
	}
}
