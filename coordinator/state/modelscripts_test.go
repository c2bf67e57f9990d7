package state

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"consort/coordinator/command"
	"consort/shared/ids"
	"consort/shared/testenv"
	"consort/shared/userkey"
)

// modelScript is one edit of a script. Its source has 10 bytes, and its folder one file of 7 that all edits share.
type modelScript struct {
	version                     string // empty: it is not stored
	hasFolder, isKept, isSigned bool
	sources                     int
	jobs, archived              []string
}

type scriptsModel struct {
	*rapid.T
	w              *testStore
	entries        []Entry
	edits          [2]modelScript
	versions, jobs int
}

var modelScriptName = ids.ScriptName("alice", "fit")

func (m *scriptsModel) do(body proto.Message, isAccepted bool) *command.Result {
	m.entries = append(m.entries, m.w.entry(command.New("alice", body)))
	results, err := m.w.s.ApplyBatch(m.entries[len(m.entries)-1:])
	if err != nil || (results[0].(*command.Result).Code == ok) != isAccepted {
		m.Fatalf("%T: got %v (%v), want it accepted: %t", body, results, err, isAccepted)
	}
	return results[0].(*command.Result)
}

func (m *scriptsModel) step() (passedUs int64) {
	n := rapid.IntRange(0, 1).Draw(m.T, "edit")
	s, sum := &m.edits[n], sha(fmt.Sprint("edit", n))
	switch rapid.SampledFrom([]string{"upload", "sign", "sources", "run", "archive", "delete", "time passes"}).Draw(m.T, "step") {
	case "upload":
		m.do(&command.HoldPackages{Lock: sum, OfFolder: true, Files: []*command.File{{Sha256: sha("data"), Size: 7}}}, true)
		m.do(&command.PublishDefinition{Name: modelScriptName, Version: "1", Digest: sum,
			Folder: []*command.FolderPart{{Set: sum, Files: 1}},
			Key:    "ed25519:" + strings.Repeat("A", 43), Files: []*command.BundleFile{{Sha256: sum, Size: 10}}}, true)
		if s.hasFolder, s.isKept = true, len(s.jobs) == 0; s.version == "" {
			m.versions++
			s.version = fmt.Sprint(m.versions)
		}
	case "sign":
		s.isSigned = s.hasFolder
		m.do(&command.SignScript{Name: modelScriptName, Version: s.version,
			Requests: []*command.SignScript_Request{{Sha256: sum, Signature: strings.Repeat("A", userkey.SignatureLen)}}}, s.hasFolder)
	case "sources":
		for range 2 { // several commands are needed to remove four
			c := &command.StoreSources{Name: modelScriptName, Version: s.version, Sha256: sha(fmt.Sprint(n, s.sources)), Size: 3, Makers: []string{"j01"}}
			m.do(c, s.hasFolder)
			m.do(c, s.hasFolder)
			if s.hasFolder {
				s.sources++
			}
		}
	case "run":
		m.jobs++
		c := createJob(m.jobs)
		c.Definition, c.Version, c.Digest, c.Run = modelScriptName, s.version, sum, false
		if m.do(c, s.hasFolder); s.hasFolder {
			s.jobs, s.isKept = append(s.jobs, c.Id), false
		}
	case "archive":
		if len(s.jobs) > 0 {
			m.do(&command.ArchiveJobs{Ids: s.jobs[:1], DueUs: math.MaxInt64}, true)
			m.do(&command.Purge{Ids: s.jobs[:1], Limit: 1000}, true)
			s.jobs, s.archived = s.jobs[1:], append(s.archived, s.jobs[0])
		}
	case "delete":
		for _, id := range append(s.jobs, s.archived...) {
			m.do(&command.DeleteJobs{Ids: []string{id}}, true)
			m.do(&command.Purge{Ids: []string{id}, Limit: 1000}, true)
		}
		s.jobs, s.archived = nil, nil
	case "time passes":
		m.edits[0].isKept, m.edits[1].isKept = false, false
		return math.MaxInt64
	}
	return 0
}

// keepHouse proposes each command only once, as if the leader changed after it.
func (m *scriptsModel) keepHouse(passedUs int64) {
	for more := true; more; {
		var due []*command.ExpireScript
		var unused []*command.ReleasePackages
		m.w.view(func(v *View) (err error) {
			due, _ = v.DueScripts(passedUs, 1)
			unused, err = v.UnusedPackages(0)
			return err
		})
		if more = len(due)+len(unused) > 0; len(due) > 0 {
			m.do(due[0], true)
		} else if more {
			m.do(unused[0], true)
		}
	}
}

func (m *scriptsModel) bytes() (sum int64) {
	var data int64
	for i := range m.edits {
		s := &m.edits[i]
		if s.hasFolder = s.isKept || len(s.jobs) > 0; s.hasFolder {
			data = 7
		} else if len(s.archived) == 0 {
			s.version = ""
			s.sources = 0
		}
		if s.isSigned = s.isSigned && s.hasFolder; s.isSigned {
			sum += signatureBytes
		}
		if s.version != "" {
			sum += scriptBytes + scriptFileBytes + 10 + int64(s.sources)*(2*scriptFileBytes+3)
		}
	}
	return sum + data
}

func TestModelOfScripts(t *testing.T) {
	testenv.Slow(t)
	setChecks(t, 5)
	rapid.Check(t, func(rt *rapid.T) {
		m, batched := &scriptsModel{T: rt, w: newTestStore(t).setUp()}, newTestStore(t).setUp()
		defer m.w.s.Close()
		defer batched.s.Close()
		m.do(&command.FeatureLevel{Level: command.KnownLevel}, true)
		for range 100 {
			m.keepHouse(m.step())
			m.w.view(func(v *View) error {
				used, err := v.Usage("alice")
				if want := m.bytes(); used.Bytes != want {
					rt.Fatalf("alice uses %d bytes, want %d for %+v", used.Bytes, want, m.edits)
				}
				return err
			})
		}
		if _, err := batched.s.ApplyBatch(m.entries); err != nil || batched.s.mustHash(t) != m.w.s.mustHash(t) {
			rt.Fatalf("the commands in one batch give another state (%v), want the same", err)
		}
	})
}
