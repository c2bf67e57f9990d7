package news

import (
	"cmp"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"consort/shared/atomicfile"
	"consort/shared/filelist"
	"consort/shared/filestamp"
)

const (
	memoryDir = "reported"
	maxFacts  = 20_000              // for each project
	life      = 90 * 24 * time.Hour // of a project's memory that has not changed
)

// memory has the facts that the user has been told about one project. Losing it only repeats some messages, so errors
// are ignored. Facts and commands are stored as hashes.
type memory struct {
	file    string
	command string
	known   map[string]told // when the command began
	current map[string]bool // what holds for this command, and the user knows
}

type told struct {
	Command string `json:"command"` // that has stated the fact
	Time    int64  `json:"time"`
}

func shortHash(text string) string { return filelist.Hash([]byte(text))[:16] }

// Remember makes the Reporter leave out what earlier commands in the project at top have said. command is the same for
// a repeated command.
func (r *Reporter) Remember(stateDir, top, command string) {
	if stateDir == "" {
		return
	}
	m := &r.memory
	m.file = filepath.Join(stateDir, memoryDir, shortHash(cmp.Or(filestamp.Identity(top), top)))
	m.command = shortHash(command)
	m.known = m.read()
}

func (m *memory) read() map[string]told {
	var facts map[string]told
	text, _ := os.ReadFile(m.file)
	if json.Unmarshal(text, &facts) != nil || facts == nil {
		return map[string]told{}
	}
	return facts
}

// meet reports whether a fact is new.
func (m *memory) meet(fact string, isHeard bool) (isNew bool) {
	key := shortHash(fact)
	_, isKnown := m.known[key]
	if isKnown || isHeard {
		m.current[key] = true
	}
	return !isKnown
}

// Save stores what the user knows. A fact that the same command has stated earlier, and that no longer holds, is
// forgotten. So it is new again if it returns.
func (r *Reporter) Save() {
	r.mu.Lock()
	defer r.mu.Unlock()
	m := &r.memory
	if m.file == "" || r.IsDryRun {
		return
	}

	stored := m.read() // other commands may have run meanwhile
	facts := maps.Clone(stored)
	maps.DeleteFunc(facts, func(key string, t told) bool { return t.Command == m.command && !m.current[key] })
	for key := range m.current {
		if _, isStored := facts[key]; !isStored {
			facts[key] = told{Command: m.command, Time: time.Now().Unix()}
		}
	}
	if !maps.Equal(facts, stored) {
		m.write(facts)
	}
}

func (m *memory) write(facts map[string]told) {
	newestFirst := slices.SortedFunc(maps.Keys(facts), func(a, b string) int { return cmp.Compare(facts[b].Time, facts[a].Time) })
	for _, key := range newestFirst[min(maxFacts, len(facts)):] {
		delete(facts, key)
	}

	dir := filepath.Dir(m.file)
	others, _ := os.ReadDir(dir)
	for _, other := range others {
		if info, err := other.Info(); err == nil && time.Since(info.ModTime()) > life {
			_ = os.Remove(filepath.Join(dir, other.Name()))
		}
	}

	text, err := json.Marshal(facts)
	if err == nil && os.MkdirAll(dir, 0o700) == nil {
		_ = atomicfile.Write(m.file, text, 0o600)
	}
}
