package uws

import (
	"slices"
	"strings"
)

// Prefixes of the further addresses of the job lists.
const (
	// LoginPrefix is for clients that send their password only after a challenge.
	LoginPrefix = "/auth"
	// ServicePrefix begins the addresses of a code as a DALI service, whose endpoints must be siblings.
	ServicePrefix = "/vo"
)

// behindLogin are the first segments of the paths that exist below LoginPrefix, too.
var behindLogin = []string{"rest", "sync", "vo", "descriptor", "capabilities", "availability", "provsap"}

// Entrance is the form of the address that a client has used. Links in the answer keep that form.
type Entrance struct {
	Login   bool // below LoginPrefix
	Service bool // below ServicePrefix
}

// PlainPath returns the path of the route that serves a path. For "/auth/vo/fold/async/ID", it is "/rest/fold/ID".
func PlainPath(path string) (plain string, e Entrance) {
	if below, found := strings.CutPrefix(path, LoginPrefix+"/"); found {
		first, _, _ := strings.Cut(below, "/")
		if slices.Contains(behindLogin, first) {
			path = "/" + below
			e.Login = true
		}
	}

	below, found := strings.CutPrefix(path, ServicePrefix+"/")
	if !found {
		return path, e
	}
	e.Service = true
	code, below, _ := strings.Cut(below, "/")
	endpoint, _, _ := strings.Cut(below, "/")
	switch rest := below[len(endpoint):]; endpoint {
	case "async":
		return "/rest/" + code + rest, e
	case "sync":
		return "/sync/" + code + rest, e
	}
	return path, e
}

// Path returns the path of a route for the clients of this entrance.
func (e Entrance) Path(plain string) string {
	if e.Login {
		return LoginPrefix + plain
	}
	return plain
}

// ServicePath returns the path of an endpoint of a code's DALI service. The code is escaped already.
func (e Entrance) ServicePath(code, endpoint string) string {
	return e.Path(ServicePrefix + "/" + code + "/" + endpoint)
}

// ListPath returns the path of the job list of a code.
func (e Entrance) ListPath(code string) string {
	if e.Service {
		return e.ServicePath(code, "async")
	}
	return e.Path("/rest/" + code)
}

// SyncPath returns the path at which one request runs a job of a code.
func (e Entrance) SyncPath(code string) string {
	if e.Service {
		return e.ServicePath(code, "sync")
	}
	return e.Path("/sync/" + code)
}
