// Package metrics serves Prometheus metrics and health checks. It uses its own port, which should not be public.
package metrics

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"golang.org/x/net/netutil"

	"consort/shared/telemetry"
)

// checkTimeout is the time limit for all checks of one request.
const checkTimeout = 2 * time.Second

// NewRegistry returns a registry with the metrics of the process, the Go runtime and the build.
func NewRegistry() *prometheus.Registry {
	r := prometheus.NewRegistry()
	b := telemetry.Version()
	info := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "consort_build_info", Help: "Always 1; the labels are version, revision and Go version of the program.",
		ConstLabels: prometheus.Labels{"version": b.Version, "revision": b.Revision, "go": b.Go},
	})
	info.Set(1)
	r.MustRegister(info, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return r
}

// Check is one condition of a health check.
type Check struct {
	Name string
	// Run returns nil, or an error that explains the problem to an operator. It must stop when ctx ends.
	Run func(ctx context.Context) error
}

// Probes are the health checks of a program.
type Probes struct {
	Live  []Check // for /healthz: if one fails, the process should be restarted
	Ready []Check // for /readyz: if one fails, the process should get no requests
	// Notice returns a message for operators that does not affect /readyz, or "". It may be nil.
	Notice func() string
}

// Handler serves /metrics, /healthz, /readyz and the profiles of the running program at /debug/pprof/.
func Handler(registry *prometheus.Registry, probes Probes) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry,
		promhttp.HandlerOpts{MaxRequestsInFlight: 4, Timeout: 30 * time.Second}))
	mux.Handle("GET /healthz", probe(probes.Live, nil))
	mux.Handle("GET /readyz", probe(probes.Ready, probes.Notice))
	mux.HandleFunc("GET /debug/pprof/", pprof.Index)
	mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
	mux.HandleFunc("GET /debug/pprof/symbol", pprof.Symbol)
	return mux
}

// answer is the body of a response to /healthz or /readyz.
type answer struct {
	OK     bool              `json:"ok"`
	Checks map[string]string `json:"checks"` // "ok" or the reason
	Notice string            `json:"notice,omitempty"`
}

func probe(checks []Check, notice func() string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), checkTimeout)
		defer cancel()
		a := answer{OK: true, Checks: make(map[string]string, len(checks))}
		for _, c := range checks {
			a.Checks[c.Name] = "ok"
			if err := c.Run(ctx); err != nil {
				a.OK, a.Checks[c.Name] = false, err.Error()
			}
		}
		if notice != nil {
			a.Notice = notice()
		}
		status := http.StatusOK
		if !a.OK {
			status = http.StatusServiceUnavailable
		}
		body, err := json.Marshal(a)
		if err != nil { // strings and a bool always encode
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Cache-Control", "no-store")
		w.WriteHeader(status)
		w.Write(append(body, '\n')) // an error means that the client has disconnected
	})
}

// maxConns is how many connections are served at a time. Further ones wait in the kernel.
const maxConns = 32

// Serve serves HTTP requests until ctx ends. It then closes the listener and waits up to a second for open requests.
func Serve(ctx context.Context, l net.Listener, h http.Handler, logger *slog.Logger) error {
	s := &http.Server{
		Handler: h, ReadTimeout: 5 * time.Second, WriteTimeout: 60 * time.Second,
		MaxHeaderBytes: 16 << 10, ErrorLog: slog.NewLogLogger(logger.Handler(), slog.LevelDebug),
	}
	s.SetKeepAlivesEnabled(false) // idle connections would keep health checks out
	done := make(chan error, 1)
	go func() { done <- s.Serve(netutil.LimitListener(l, maxConns)) }()

	select {
	case err := <-done:
		return fmt.Errorf("serve metrics: %w", err)
	case <-ctx.Done():
	}
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	if s.Shutdown(last) != nil {
		s.Close()
	}
	if err := <-done; !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve metrics: %w", err)
	}
	return nil
}
