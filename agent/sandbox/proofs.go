package sandbox

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"consort/agent/batch"
	"consort/shared/atomicfile"
)

// Proof is what a trial job in the sandbox has found in one part of a batch system.
type Proof struct {
	Time    time.Time `json:"time"`
	Problem string    `json:"problem,omitempty"` // empty: the sandbox works
	Hidden  []string  `json:"hidden,omitempty"`  // as in batch.Spec; the proof holds only with these
}

// Works reports whether there is a proof, and jobs can rely on it.
func (p Proof) Works() bool { return !p.Time.IsZero() && p.Problem == "" }

// Proofs is a folder with the last Proof for each placement. The agent and its commands share it.
type Proofs struct {
	Dir string
	// Site has all settings that a proof depends on.
	Site []string
}

func (ps Proofs) file(where batch.Placement) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q", ps.Site, where.Key()))
	return filepath.Join(ps.Dir, fmt.Sprintf("%x.json", sum[:16]))
}

// Load returns the zero Proof if there is none, or if it cannot be read.
func (ps Proofs) Load(where batch.Placement) (p Proof) {
	text, err := os.ReadFile(ps.file(where))
	if err != nil || json.Unmarshal(text, &p) != nil {
		return Proof{}
	}
	return p
}

// Store replaces the proof for a placement.
func (ps Proofs) Store(where batch.Placement, p Proof) error {
	text, err := json.Marshal(p)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(ps.Dir, 0o700); err != nil {
		return err
	}
	return atomicfile.Write(ps.file(where), text, 0o600)
}
