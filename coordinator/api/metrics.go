package api

import (
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"consort/shared/meter"
)

// metrics measures requests by the pattern of their route. Paths would give a time series for each job.
type metrics struct {
	duration *prometheus.HistogramVec

	mu     sync.RWMutex
	series map[series]prometheus.Observer // of duration, which takes long to find them
}

type series struct {
	method, route string
	statusClass   int
}

func newMetrics(r prometheus.Registerer, queue *meter.Queue) *metrics {
	m := &metrics{series: map[series]prometheus.Observer{}, duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "consort_http_request_seconds",
		Help:    "Time from receiving a request's header to sending the response, including any time spent waiting.",
		Buckets: []float64{.001, .003, .01, .03, .1, .3, 1, 3, 10, 60},
	}, []string{"method", "route", "status"})}
	if r != nil {
		r.MustRegister(m.duration, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "consort_http_waiting_requests", Help: "Number of large requests that are waiting until the " +
				"server has enough free memory for them.",
		}, func() float64 {
			_, waiting := queue.Load()
			return float64(waiting)
		}))
	}
	return m
}

func (m *metrics) observe(method, route string, status int, took time.Duration) {
	key := series{method, route, status / 100}
	m.mu.RLock()
	observer := m.series[key]
	m.mu.RUnlock()
	if observer == nil {
		observer = m.duration.WithLabelValues(method, route, strconv.Itoa(key.statusClass)+"xx")
		m.mu.Lock()
		m.series[key] = observer
		m.mu.Unlock()
	}
	observer.Observe(took.Seconds())
}
