package definitions_test

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/definitions"
	"consort/coordinator/state"
	"consort/shared/definition"
)

// log applies commands to a state at once.
type log struct {
	*state.Store
	index uint64
}

func (l *log) Propose(_ context.Context, c *command.Command) (*command.Result, error) {
	data, err := command.Encode(c)
	if err != nil {
		return nil, err
	}
	l.index++
	results, err := l.ApplyBatch([]state.Entry{{Index: l.index, Term: 1, Data: data}})
	if err != nil {
		return nil, err
	}
	return results[0].(*command.Result), nil
}

func (l *log) WaitRead(context.Context) error { return nil }

func newService(t *testing.T) (*definitions.Service, *log) {
	return newServiceAt(t, command.KnownLevel)
}

func newServiceAt(t *testing.T, level uint32) (*definitions.Service, *log) {
	dir, quiet := t.TempDir(), slog.New(slog.DiscardHandler)
	store, err := state.Open(state.Config{Dir: filepath.Join(dir, "state"), Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	contents, err := content.Open(content.Config{Dir: filepath.Join(dir, "content"), Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	l := &log{Store: store}
	l.raiseLevel(t, level)
	return definitions.New(l, store, contents, auth.New(auth.Config{}, store.Accounts())), l
}

func (l *log) raiseLevel(t *testing.T, level uint32) {
	raise := command.New(command.PrincipalLeader, &command.FeatureLevel{Level: level})
	if _, err := command.Do(t.Context(), l, raise); err != nil {
		t.Fatal(err)
	}
}

// TestDefinitionWaitsForTheLevel: a node of the release before could not read a definition with a new key.
func TestDefinitionWaitsForTheLevel(t *testing.T) {
	s, l := newServiceAt(t, command.LevelFloor)
	const common = "format = 2\nversion = '1'\ntitle = 'A'\nrun.command = ['true']\nparameter = [{ name = 'ID' }]\n" +
		"output = [{ name = 'o', main = true, file = 'o' }]\n"
	files := fstest.MapFS{
		"old/definition.toml": {Data: []byte(common + "name = 'old'")},
		"new/definition.toml": {Data: []byte(common + "name = 'new'\nstandard = 'soda'")},
	}
	bundle, err := definition.Load(files, "new")
	if err != nil {
		t.Fatal(err)
	}
	const needs = "feature level 15"
	if err := s.Publish(t.Context(), bundle, nil); !errors.Is(err, definitions.ErrRefused) || !strings.Contains(err.Error(), needs) {
		t.Errorf("publish below the level: got %v, want a refusal that names %s", err, needs)
	}

	if err := s.PublishAll(t.Context(), definitions.Folder{Name: "codes", FS: files}); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Get("old"); err != nil {
		t.Errorf("the code without a new key: %v, want it published", err)
	}
	if _, err := s.Get("new"); err == nil || !strings.Contains(s.WaitingNotice(), needs) {
		t.Errorf("the code with a new key: got %v and the notice %q, want it to wait for %s", err, s.WaitingNotice(), needs)
	}

	l.raiseLevel(t, command.LevelNextRelease)
	s.PublishWaiting(t.Context(), nil)
	if _, err := s.Get("new"); err != nil || s.WaitingNotice() != "" {
		t.Errorf("at the level: got %v and the notice %q, want it published", err, s.WaitingNotice())
	}
}

// TestGetAfterPublish checks that Get returns new versions, although it has a cache.
func TestGetAfterPublish(t *testing.T) {
	s, _ := newService(t)
	if _, err := s.Get("one"); !errors.Is(err, definitions.ErrNotFound) {
		t.Errorf("before anything is published: %v", err)
	}
	for _, version := range []string{"1", "1.1", "2"} {
		bundle, err := definition.FromFiles(map[string][]byte{"definition.toml": []byte(toml("one", version, "One"))})
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Publish(t.Context(), bundle, nil); err != nil {
			t.Fatal(err)
		}
		for _, ref := range []string{"one", "one", "one@" + version} {
			e, err := s.Get(ref)
			if err != nil {
				t.Fatal(err)
			}
			if e.Record.Version != version || e.Definition.Version != version {
				t.Errorf("%s is %s and %s after %s was published", ref, e.Record.Version, e.Definition.Version, version)
			}
		}
	}
}
