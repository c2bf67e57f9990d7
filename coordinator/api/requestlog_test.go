package api_test

import (
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api"
	"consort/shared/siteapi"
)

const attemptRoute = "/sites/v1/attempts/:job/:epoch"

// statusRoutes answer with the status that the query names.
type statusRoutes struct{}

func (statusRoutes) AddRoutes(r fiber.Router) {
	for _, path := range []string{
		siteapi.PollPath, siteapi.EnrolPath, attemptRoute + "/commit", attemptRoute + "/secrets",
		attemptRoute + "/credentials/:name",
	} {
		r.Get(path, func(c *fiber.Ctx) error { return c.SendStatus(c.QueryInt("status", http.StatusOK)) })
	}
}

func TestLevelsOfRequestsInTheLog(t *testing.T) {
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { log.Close() })
	addr, _ := start(t, func(c *api.Config) {
		c.Routes = append(c.Routes, statusRoutes{})
		c.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	})

	for path, level := range map[string]string{
		"/sites/v1/poll": "DEBUG",
		"/sites/v1/attempts/j/1/commit?status=204": "DEBUG",
		"/sites/v1/attempts/j/1/commit?status=409": "INFO",
		"/sites/v1/poll?status=401":                "INFO",
		"/sites/v1/poll?status=503":                "INFO",
		"/sites/v1/unknown":                        "INFO",
		"/sites/v1/enrol":                          "INFO",
		"/sites/v1/attempts/j/1/secrets":           "INFO",
		"/sites/v1/attempts/j/1/credentials/eso":   "INFO",
		"/who":                                     "INFO",
	} {
		before, err := os.ReadFile(log.Name())
		if err != nil {
			t.Fatal(err)
		}
		sendRaw(t, addr, "GET "+path+" HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
		after, err := os.ReadFile(log.Name())
		if err != nil {
			t.Fatal(err)
		}
		if added := string(after[len(before):]); !strings.Contains(added, "level="+level+" msg=request ") {
			t.Errorf("%s: logged %q, want a line at level %s", path, added, level)
		}
	}
}
