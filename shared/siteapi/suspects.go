package siteapi

import (
	"fmt"
	"time"
)

// MaxSuspects is the greatest number of suspected nodes in a poll.
const MaxSuspects = 50

// Suspect is a node of a site on which jobs fail while equal ones succeed on other nodes.
type Suspect struct {
	Node   string    `json:"node"`
	Code   string    `json:"code"`           // name of the definition whose jobs fail
	Failed int       `json:"failed"`         // jobs in a row
	Job    string    `json:"job"`            // the last of them
	Since  time.Time `json:"since"`          // when the first of them started, by the site's clock
	Until  time.Time `json:"until,omitzero"` // the end of the time in which it is avoided; zero: it gets jobs
}

// Text describes the node for the site's administrator.
func (s Suspect) Text() string {
	return fmt.Sprintf("node %.100s may be broken: %s", s.Node, s.Details())
}

// Details returns what has happened on the node, and what the site does about it.
func (s Suspect) Details() string {
	state := "it still gets jobs"
	if !s.Until.IsZero() {
		state = "it is avoided until " + s.Until.UTC().Format("2006-01-02 15:04 UTC")
	}
	return fmt.Sprintf("%d jobs of %.100s failed there in a row, such as %.40s, while similar jobs succeeded "+
		"elsewhere; %s",
		s.Failed, s.Code, s.Job, state)
}
