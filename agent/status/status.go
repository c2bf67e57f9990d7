// Package status connects a running agent with the commands of its administrator through files in the state folder:
// the agent writes what it does to status.json, accepts no new jobs while there is a file drain, and uses the nodes
// again that have a file in the folder resumed.
//
// So the commands need no port and no lock, and also work for an agent on another node that shares the folder.
package status

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"consort/shared/atomicfile"
	"consort/shared/queuestatus"
	"consort/shared/siteapi"
)

const (
	statusFile    = "status.json"
	drainFile     = "drain"
	resumedFolder = "resumed"
)

const (
	// Refresh is the longest time between two writes of a running agent.
	Refresh = 15 * time.Second
	// RestingRefresh replaces Refresh while a personal agent rests.
	RestingRefresh = 2 * Refresh
	// aliveFor is how old the file may be while the agent counts as running.
	aliveFor = 4 * Refresh
)

// Status is what an agent does.
type Status struct {
	Site        string    `json:"site"`
	Running     bool      `json:"running"` // false: the agent was stopped, or has not written for a minute
	Host        string    `json:"host"`
	PID         int       `json:"pid"`
	Version     string    `json:"version"`
	Started     time.Time `json:"started"`
	Updated     time.Time `json:"updated"`     // when the agent wrote this
	LastContact time.Time `json:"lastContact"` // last answer of a coordinator; zero: none since the start
	BatchSystem string    `json:"batchSystem"`
	Slots       int       `json:"slots"`
	FreeSlots   int       `json:"freeSlots"`
	Drained     bool      `json:"drained"`           // by "consort-agent drain"
	Problem     string    `json:"problem,omitempty"` // why the site accepts no jobs; empty: it does
	Jobs        []Job     `json:"jobs"`              // all that are not completely finished

	BlockedRules []BlockedRule `json:"blockedRules,omitempty"`
	Unprotected  string        `json:"unprotected,omitempty"` // what jobs can do with the key and the policy

	SuspectedNodes []siteapi.Suspect `json:"suspectedNodes,omitempty"` // that may be broken

	Queues []queuestatus.Status `json:"queues,omitempty"` // whether jobs start; FreeSlots only limits submissions

	StayingResults int   `json:"stayingResults"`
	LostResults    int   `json:"lostResults"`  // of those
	StayingBytes   int64 `json:"stayingBytes"` // that they take of the policy's room
}

// BlockedRule is a rule of the policy for which the site accepts no jobs at the moment.
type BlockedRule struct {
	Rule    int    `json:"rule"` // number in policy.toml, from 1
	Problem string `json:"problem"`
}

// Job is a job at the site.
type Job struct {
	Job        string    `json:"job"`
	Epoch      uint64    `json:"epoch"` // number of the attempt
	Owner      string    `json:"owner"`
	Definition string    `json:"definition"`
	Version    string    `json:"version"`
	Stage      string    `json:"stage"`
	Since      time.Time `json:"since"` // of the stage
	BatchID    string    `json:"batchId,omitempty"`
}

// Write replaces the status in a state folder. It does not wait for the disk, because the next start writes it again.
func Write(state string, s *Status) error {
	data, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return fmt.Errorf("encode the status: %w", err)
	}
	path := filepath.Join(state, statusFile)
	if err := os.WriteFile(path+".new", append(data, '\n'), 0o600); err != nil {
		return fmt.Errorf("write the status: %w", err)
	}
	return os.Rename(path+".new", path)
}

// Read returns the last status in a state folder. It wraps fs.ErrNotExist if no agent has run there.
func Read(state string) (*Status, error) {
	data, err := os.ReadFile(filepath.Join(state, statusFile))
	if err != nil {
		return nil, fmt.Errorf("read the status: %w", err)
	}
	s := &Status{}
	if err := json.Unmarshal(data, s); err != nil {
		return nil, fmt.Errorf("read %s: %w", filepath.Join(state, statusFile), err)
	}
	s.Running = s.Running && time.Since(s.Updated) < aliveFor
	s.Drained, _ = Drained(state) // the agent needs a moment to see a change
	return s, nil
}

// DrainFile returns the file that Drain creates in a state folder.
func DrainFile(state string) string { return filepath.Join(state, drainFile) }

// Drain makes the agent accept no new jobs until Resume, also after a restart. reason is for the users, or empty.
func Drain(state, reason string) error {
	if err := os.MkdirAll(state, 0o700); err != nil {
		return fmt.Errorf("create the state directory: %w", err)
	}
	return atomicfile.Write(DrainFile(state), []byte(reason+"\n"), 0o600)
}

// Resume ends a Drain. It is no error if the site is not drained.
func Resume(state string) error {
	err := os.Remove(DrainFile(state))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// ResumeNode makes the agent forget its suspicion against a node. It fails if the last status does not name the node.
func ResumeNode(state, node string) error {
	s, err := Read(state)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(s.SuspectedNodes, func(n siteapi.Suspect) bool { return n.Node == node }) {
		return fmt.Errorf(`the node %q is not suspected of being broken; "consort-agent status" lists the `+
			"suspected nodes", node)
	}
	if err := os.MkdirAll(filepath.Join(state, resumedFolder), 0o700); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(state, resumedFolder, node), nil, 0o600)
}

// TakeResumedNodes returns the nodes of ResumeNode, each once.
func TakeResumedNodes(state string) (nodes []string) {
	entries, _ := os.ReadDir(filepath.Join(state, resumedFolder)) // most sites have none
	for _, e := range entries {
		if os.Remove(filepath.Join(state, resumedFolder, e.Name())) == nil {
			nodes = append(nodes, e.Name())
		}
	}
	return nodes
}

// maxReason is the maximum length in bytes of the reason that users see.
const maxReason = 500

// Drained reports whether the site is drained, and the reason. A file that cannot be read counts as drained.
func Drained(state string) (drained bool, reason string) {
	data, err := os.ReadFile(DrainFile(state))
	if errors.Is(err, fs.ErrNotExist) {
		return false, ""
	}
	text := strings.Join(strings.Fields(string(data)), " ")
	return true, strings.ToValidUTF8(text[:min(len(text), maxReason)], "")
}
