// Package uws implements the data model of IVOA UWS 1.1 (recommendation of 2016-10-24): the phases of a job, its XML
// documents, and the parameters of requests. It is independent of HTTP and storage.
package uws

import "slices"

// Phase is an execution phase of a job (UWS 1.1, section 2.1.3).
type Phase string

// The phases of UWS 1.1.
const (
	Pending   Phase = "PENDING"
	Queued    Phase = "QUEUED"
	Executing Phase = "EXECUTING"
	Completed Phase = "COMPLETED"
	Error     Phase = "ERROR"
	Aborted   Phase = "ABORTED"
	Unknown   Phase = "UNKNOWN"
	Held      Phase = "HELD"
	Suspended Phase = "SUSPENDED"
	Archived  Phase = "ARCHIVED"
)

// Phases lists every phase, in the order of the standard's schema.
var Phases = []Phase{Pending, Queued, Executing, Completed, Error, Unknown, Held, Suspended, Aborted, Archived}

// nextPhases lists the phases that can follow each phase. A HELD job continues if its lost attempt reports again.
var nextPhases = map[Phase][]Phase{
	Pending:   {Queued, Aborted, Archived},
	Queued:    {Executing, Completed, Held, Aborted, Error},
	Executing: {Completed, Error, Aborted, Queued, Suspended, Held},
	Held:      {Queued, Executing, Suspended, Completed, Aborted, Error, Archived},
	Suspended: {Executing, Queued, Completed, Held, Error, Aborted},
	Unknown:   {Executing, Completed, Error, Queued, Aborted},
	Completed: {Archived},
	Error:     {Archived},
	Aborted:   {Archived},
}

// Valid reports whether p is one of the ten phases.
func (p Phase) Valid() bool {
	_, ok := nextPhases[p]
	return ok || p == Archived
}

// CanBecome reports whether a job can change from phase p to phase next.
func (p Phase) CanBecome(next Phase) bool { return slices.Contains(nextPhases[p], next) }

// Final reports whether the job has ended. Its phase can then only change to ARCHIVED.
func (p Phase) Final() bool { return p == Completed || p == Error || p == Aborted || p == Archived }

// Settled reports whether a job in this phase has ended, or continues only if its user acts.
func (p Phase) Settled() bool { return p.Final() || p == Held }

// Blocking reports whether a request with WAIT waits in this phase (UWS 1.1, section 2.2.1.1).
func (p Phase) Blocking() bool { return p == Pending || p == Queued || p == Executing }
