package agent

import (
	"context"
	"encoding/json"
	"os"
	"reflect"
	"time"

	"consort/agent/journal"
	"consort/agent/status"
	"consort/shared/siteapi"
)

// statusInterval is the time between two checks whether the status has changed.
const statusInterval = time.Second

// statusWriter writes the file for "consort-agent status".
type statusWriter struct {
	agent   *Agent
	last    status.Status
	leases  map[siteapi.AttemptRef]siteapi.Lease // already decoded
	started time.Time

	metricsFail bool // the last write of the metrics has failed
}

// reportStatus keeps the status up to date until ctx ends.
func (a *Agent) reportStatus(ctx context.Context) {
	w := &statusWriter{agent: a, started: time.Now()}
	for {
		w.write(true)
		if a.rest.Sleep(ctx, statusInterval, status.RestingRefresh) != nil {
			w.write(false)
			return
		}
	}
}

// write writes the status if it has changed, or is old. An error does no harm: a full disk must not stop the agent.
func (w *statusWriter) write(running bool) {
	now := w.collect(running)
	same := w.last
	same.Updated = now.Updated
	if !same.LastContact.IsZero() { // the first contact is news
		same.LastContact = now.LastContact
	}
	if reflect.DeepEqual(now, same) && now.Updated.Sub(w.last.Updated) < status.Refresh {
		return
	}
	w.writeMetrics(&now)
	if err := status.Write(w.agent.cfg.State, &now); err != nil {
		w.agent.logger.Debug("cannot write the status", "error", err)
		return
	}
	w.last = now
}

// writeMetrics writes the metrics, if the agent has a file for them. It warns once while that fails.
func (w *statusWriter) writeMetrics(now *status.Status) {
	a := w.agent
	if a.cfg.MetricsFile == "" {
		return
	}
	free := map[string]int64{"state": freeSpace(a.stateSpace()), "work": freeSpace(a.workSpace())}
	err := status.WriteMetrics(a.cfg.MetricsFile, now, free)
	if err != nil && !w.metricsFail {
		a.logger.Warn("cannot write metrics_file; its directory must exist, and this account must be able to "+
			"write there",
			"error", err)
	}
	w.metricsFail = err != nil
}

func (w *statusWriter) collect(running bool) status.Status {
	a := w.agent
	ready := a.offer()
	drained, _ := status.Drained(a.cfg.State)
	host, _ := os.Hostname()
	s := status.Status{
		Site: a.cfg.Site, Running: running, Host: host, PID: os.Getpid(), Version: a.cfg.Version, Started: w.started.UTC(),
		Updated: time.Now().UTC(), BatchSystem: a.cfg.Batch.System, Slots: a.totalCapacity().Slots,
		FreeSlots: a.rt.Slots.Unused().Slots, Drained: drained, Problem: ready.problem, Jobs: w.jobs(),
		Unprotected: ready.exposure.String(), SuspectedNodes: ready.suspects, Queues: a.queues.describe(),
	}
	s.StayingResults, s.LostResults, s.StayingBytes = a.rt.Stays.Usage()
	for i, rule := range ready.accepts {
		if rule.Problem != "" {
			s.BlockedRules = append(s.BlockedRules, status.BlockedRule{Rule: i + 1, Problem: rule.Problem})
		}
	}
	if contact := s.Updated.Add(-a.client.Silence()); contact.After(w.started.Add(time.Millisecond)) {
		s.LastContact = contact
	}
	return s
}

// jobs lists the attempts in the journal.
func (w *statusWriter) jobs() []status.Job {
	all, leases := []status.Job{}, map[siteapi.AttemptRef]siteapi.Lease{}
	for _, e := range w.agent.rt.Journal.All() {
		lease := w.lease(e)
		leases[siteapi.AttemptRef{Job: e.Job, Epoch: e.Epoch}] = lease
		all = append(all, status.Job{
			Job: e.Job, Epoch: e.Epoch, Owner: lease.Owner, Definition: lease.Definition.Name,
			Version: lease.Definition.Version, Stage: string(e.Stage), Since: e.Updated, BatchID: e.BatchID,
		})
	}
	w.leases = leases
	return all
}

func (w *statusWriter) lease(e journal.Entry) siteapi.Lease {
	if known, ok := w.leases[siteapi.AttemptRef{Job: e.Job, Epoch: e.Epoch}]; ok {
		return known
	}
	var lease siteapi.Lease
	_ = json.Unmarshal(e.Lease, &lease) // the agent has read it at its start
	return siteapi.Lease{Owner: lease.Owner, Definition: siteapi.Definition{
		Name: lease.Definition.Name, Version: lease.Definition.Version,
	}}
}
