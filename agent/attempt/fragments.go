package attempt

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	"consort/agent/attempt/workspace"
	"consort/agent/journal/wal"
	"consort/shared/siteapi"
)

// FragmentChain numbers the provenance fragments that this site signs. Each fragment has the hash of the one before.
// A number is used for one fragment only, even after a power cut. Numbers can be missing, if the agent was killed
// before it sent a fragment.
type FragmentChain struct {
	mu   sync.Mutex
	log  *wal.Log
	last link
}

// link is one line of the log: the number and hash of a fragment.
type link struct {
	Number uint64 `json:"number"`
	SHA256 string `json:"sha256"` // of the payload
	Job    string `json:"job"`
	Epoch  uint64 `json:"epoch"`
	Series string `json:"series,omitempty"`
}

// maxChainLog is the length of the log in bytes above which the next start removes all lines but the last.
const maxChainLog = 8 << 20

// OpenFragmentChain opens the log at path, or creates it.
func OpenFragmentChain(path string) (*FragmentChain, error) {
	c := &FragmentChain{}
	log, _, err := wal.Open(path, func(line []byte) error { return json.Unmarshal(line, &c.last) })
	if err != nil {
		return nil, fmt.Errorf("open the log of signed provenance records (the file fragments): %w", err)
	}
	c.log = log
	if c.last.Number == 0 {
		c.last.Series = rand.Text()
	}
	if log.Size() <= maxChainLog {
		return c, nil
	}
	if err := c.shorten(); err != nil {
		return nil, errors.Join(err, log.Close())
	}
	return c, nil
}

func (c *FragmentChain) shorten() error {
	line, err := json.Marshal(c.last)
	if err != nil {
		return err
	}
	if err := c.log.Compact(slices.Values([][]byte{line})); err != nil {
		return fmt.Errorf("shorten the log of signed provenance records (the file fragments): %w", err)
	}
	return nil
}

// Sign numbers a fragment, adds the hash of the one before, and signs it. It returns when the number is on disk.
func (c *FragmentChain) Sign(key ed25519.PrivateKey, payload siteapi.FragmentPayload) (*siteapi.Fragment, error) {
	f, err := c.add(key, payload)
	if err != nil {
		return nil, err
	}
	if err := c.log.Sync(); err != nil {
		return nil, fmt.Errorf("store the sequence number of a signed provenance record: %w", err)
	}
	return f, nil
}

func (c *FragmentChain) add(key ed25519.PrivateKey, payload siteapi.FragmentPayload) (*siteapi.Fragment, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	payload.Number, payload.Previous, payload.Series = c.last.Number+1, c.last.SHA256, c.last.Series
	f, err := siteapi.SignFragment(key, payload)
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(f.Payload)
	next := link{
		Number: f.Number, SHA256: hex.EncodeToString(sum[:]), Job: payload.Job, Epoch: payload.Epoch, Series: payload.Series,
	}
	line, err := json.Marshal(next)
	if err != nil {
		return nil, err
	}
	if err := c.log.Append(line); err != nil {
		return nil, fmt.Errorf("store the sequence number of a signed provenance record: %w", err)
	}
	c.last = next
	return f, nil
}

func (c *FragmentChain) Close() error { return c.log.Close() }

// maxArgv is the greatest number of bytes of arguments in a fragment, which goes through the Raft log.
const maxArgv = 8 << 10

// Outcomes in a fragment.
const (
	outcomeCommitted = "committed"
	outcomeFailed    = "failed"
	outcomeCancelled = "cancelled"
	outcomeStopped   = "stopped"
)

// signFragment returns this site's signed description of an attempt.
func (rt *Runtime) signFragment(on *workspace.OnDisk, outcome, manifestHash string, facts siteapi.Facts) (*siteapi.Fragment, error) {
	facts.Files = signedFiles(facts.Files)
	facts.NoteCodes = nil
	facts.Secrets = nil
	p := siteapi.FragmentPayload{
		Site: rt.Site, ClusterID: rt.ClusterID, Job: on.Lease.Job, Epoch: on.Lease.Epoch,
		Digest: on.Lease.Definition.Digest, Outcome: outcome, Argv: shortArgv(on.Argv), ManifestHash: manifestHash, Facts: facts,
		Time: now(), Request: on.Lease.RequestHash(),
	}
	for _, in := range on.Lease.Inputs {
		if in.URL != "" { // its hash is in the facts
			continue
		}
		p.Inputs = append(p.Inputs, siteapi.File{Path: in.Name, SHA256: in.SHA256, Size: in.Size})
	}
	return rt.Fragments.Sign(rt.Key, p)
}

// signedFiles leaves out what only the job's owner may know: fragments are shared and exported.
func signedFiles(f *siteapi.AttemptFiles) *siteapi.AttemptFiles {
	if f == nil || f.Reads == nil && f.Unobserved == "" {
		return nil
	}
	return &siteapi.AttemptFiles{Reads: f.Reads, Unobserved: f.Unobserved, OnlyNode: f.OnlyNode}
}

// shortArgv returns the command line, cut after maxArgv bytes.
func shortArgv(argv []string) []string {
	left := maxArgv
	for i, arg := range argv {
		if left -= len(arg); left < 0 {
			return append(append([]string(nil), argv[:i]...), "…")
		}
	}
	return argv
}
