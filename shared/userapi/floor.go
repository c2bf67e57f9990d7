package userapi

import (
	"context"
	"fmt"
	"net/http"
)

// NeededLevel is the lowest Version.Level of a server with which this client works. A server ignores the fields that it
// does not know, so an older one would run a job with less than was asked. The Python package has the same number.
const NeededLevel = 15

// OlderServer is returned instead of sending a request to a server below NeededLevel.
type OlderServer struct {
	Server  string // base URL
	Version string // of its program
}

// Error implements error.
func (o *OlderServer) Error() string {
	return fmt.Sprintf("the server %s runs version %.40q, which is too old for this client", o.Server, o.Version)
}

// uncheckedServer is the failure of the request for a server's level. The request that had to wait for it was not sent.
type uncheckedServer struct{ error }

func (u uncheckedServer) Unwrap() error { return u.error }

// checkLevel asks each address for its level until it has passed once. During a rolling upgrade, the nodes differ.
func (c *Client) checkLevel(ctx context.Context, server string) error {
	_, hasPassed := c.checked.Load(server)
	if hasPassed || c.acceptsOlderServer {
		return nil
	}

	var v Version
	err := c.exchange(ctx, server, &request{
		method: http.MethodGet, path: APIPrefix + "/version", repeatable: true, consume: c.decodeInto(&v),
	})
	if err != nil {
		return uncheckedServer{err}
	}
	if v.Level < NeededLevel {
		return &OlderServer{Server: server, Version: v.Version}
	}

	c.checked.Store(server, true)
	return nil
}
