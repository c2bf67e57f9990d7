// Package jsonapi is the JSON API at /api/v1 for scripts, portals and the command line. Handlers.Routes declares its
// routes, and package userapi has the types of its documents.
package jsonapi

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/accounts"
	"consort/coordinator/api/httperror"
	"consort/coordinator/api/live"
	"consort/coordinator/api/provformat"
	"consort/coordinator/api/request"
	"consort/coordinator/attention"
	"consort/coordinator/auth"
	"consort/coordinator/backup"
	"consort/coordinator/cluster"
	"consort/coordinator/credentials"
	"consort/coordinator/definitions"
	"consort/coordinator/downloads"
	"consort/coordinator/imports"
	"consort/coordinator/jobs"
	"consort/coordinator/notify"
	"consort/coordinator/provenance"
	"consort/coordinator/running"
	"consort/coordinator/scheduler"
	"consort/coordinator/sites"
	"consort/coordinator/sitestatus"
	"consort/coordinator/studies"
	"consort/coordinator/sweeps"
	"consort/coordinator/uploads"
	"consort/coordinator/usage"
	"consort/coordinator/watch"
)

const (
	maxBody      = 1 << 20
	defaultLimit = 50
	maxLimit     = 500
)

// Config has the services that the handlers use.
type Config struct {
	Jobs        *jobs.Service
	Uploads     *uploads.Service
	Sweeps      *sweeps.Service
	Definitions *definitions.Service
	Sites       *sites.Service
	OwnSite     string // the site of "consort dev", or ""
	SiteStatus  *sitestatus.Service
	Scheduler   *scheduler.Scheduler
	Provenance  *provenance.Service
	Crates      provformat.Crates
	Accounts    *accounts.Service
	Credentials *credentials.Service
	Usage       *usage.Service
	Imports     *imports.Service
	Notices     *notify.Service
	Nodes       *cluster.Service
	Attention   *attention.Service
	Backups     *backup.Service
	Guard       *auth.Guard
	Hub         *watch.Hub
	Feeds       *live.Feeds
	Version     string
	Program     *downloads.Finder // the program consort-agent
	// Cluster returns the id and the authority of the cluster.
	Cluster func() (id, authority string)
	Studies *studies.Service
	Running *running.Service
}

// Handlers answers the requests.
type Handlers struct{ Config }

// New returns the handlers.
func New(cfg Config) *Handlers { return &Handlers{cfg} }

// queryValue returns a parameter of the query, or "" if it is missing. It fails if the parameter is given more than
// once.
func queryValue(c *fiber.Ctx, name string) (string, error) {
	pairs, err := request.Query(c)
	if err != nil {
		return "", err
	}
	value, _, err := pairs.Single(name)
	return value, err
}

// queryNumber returns a parameter of the query that is a whole number from 0 to most. It is 0 if the parameter is
// missing.
func queryNumber(c *fiber.Ctx, name string, most int64) (int64, error) {
	text, err := queryValue(c, name)
	if text == "" || err != nil {
		return 0, err
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 || n > most {
		return 0, httperror.BadRequest(fmt.Sprintf("%s must be a whole number from 0 to %d", name, most))
	}
	return n, nil
}

// queryWait returns the parameters version and wait.
func queryWait(c *fiber.Ctx) (version uint64, timeout time.Duration, err error) {
	number, err := queryNumber(c, "version", math.MaxInt64)
	if err != nil {
		return 0, 0, err
	}
	seconds, err := queryNumber(c, "wait", math.MaxInt32)
	return uint64(number), time.Duration(seconds) * time.Second, err
}
