package news

import (
	"cmp"
	"encoding/json"
	"maps"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"consort/cmd/consort/cli/project"
	"consort/shared/atomicfile"
	"consort/shared/filelist"
	"consort/shared/filestamp"
)

const (
	memoryDir  = "reported"
	maxEntries = 50_000              // then a project's memory begins again
	life       = 90 * 24 * time.Hour // of a project's memory that has not changed
)

// memory knows what the user has been told about one project. Losing it only repeats some messages, so errors are
// ignored. Facts and scripts are stored as hashes.
type memory struct {
	file   string
	script string
	before stored // when the command began

	holding map[string]bool // the facts of this command
	heard   map[string]bool // those that it has printed
}

// stored is the file of one project.
type stored struct {
	Told    map[string]int     `json:"told"` // the facts, each with the number of earlier ones
	Scripts map[string]lastRun `json:"scripts"`
}

// lastRun describes the last command with one script.
type lastRun struct {
	Known   int             `json:"known"` // how many facts had been told
	Holding map[string]bool `json:"holding"`
}

func shortHash(text string) string { return filelist.Hash([]byte(text))[:16] }

// Remember makes the Reporter leave out what earlier commands in the project have said. script is the same for a
// command that is repeated with other options or arguments.
func (r *Reporter) Remember(stateDir string, dir project.Dir, script string) {
	if stateDir == "" {
		return
	}
	top := dir.Local(project.Up(dir.Levels))
	m := &r.memory
	place := project.Dir{Here: top}.Shown(dir.Here)
	m.file = filepath.Join(stateDir, memoryDir, shortHash(cmp.Or(filestamp.Identity(top), top)))
	m.script = shortHash(path.Join(place, script))
	m.before = m.read()
}

func (m *memory) read() stored {
	var s stored
	text, _ := os.ReadFile(m.file)
	if json.Unmarshal(text, &s) != nil || s.Told == nil || s.Scripts == nil || s.entries() > maxEntries {
		return stored{Told: map[string]int{}, Scripts: map[string]lastRun{}}
	}
	return s
}

func (s stored) entries() int {
	n := len(s.Told)
	for _, last := range s.Scripts {
		n += 1 + len(last.Holding)
	}
	return n
}

// meet reports whether a fact is new. A known fact counts as new if it did not hold for the last run of the script.
func (m *memory) meet(topic Topic, item string, isHeard bool) (isNew bool) {
	key := shortHash(strings.ReplaceAll(topic.Text+"\n"+item, "../", "")) // the same from any directory
	number, isTold := m.before.Told[key]
	last := m.before.Scripts[m.script]
	hasReturned := number < last.Known && !last.Holding[key] && !topic.IsAside
	isNew = !isTold || hasReturned

	if !isNew || isHeard {
		m.holding[key] = true
	}
	if isNew && isHeard {
		m.heard[key] = true
	}
	return isNew
}

// Save stores what the user knows.
func (r *Reporter) Save() {
	r.mu.Lock()
	defer r.mu.Unlock()
	m := &r.memory
	if m.file == "" || r.IsDryRun {
		return
	}

	s := m.read() // other commands may have run meanwhile
	for _, key := range slices.Sorted(maps.Keys(m.heard)) {
		if _, isTold := s.Told[key]; !isTold {
			s.Told[key] = len(s.Told)
		}
	}
	last := lastRun{Known: len(s.Told), Holding: m.holding}
	if !reflect.DeepEqual(last, s.Scripts[m.script]) {
		s.Scripts[m.script] = last
		m.write(s)
	}
}

func (m *memory) write(s stored) {
	dir := filepath.Dir(m.file)
	others, _ := os.ReadDir(dir)
	for _, other := range others {
		if info, err := other.Info(); err == nil && time.Since(info.ModTime()) > life {
			_ = os.Remove(filepath.Join(dir, other.Name()))
		}
	}

	text, err := json.Marshal(s)
	if err == nil && os.MkdirAll(dir, 0o700) == nil {
		_ = atomicfile.Write(m.file, text, 0o600)
	}
}
