// Package definitions publishes and finds job definitions. Their files are in the content store. Versions and digests
// are in the replicated state, and never change. Package shared/definition parses and checks definitions.
package definitions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sort"
	"strings"
	"sync"

	"golang.org/x/sync/singleflight"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/ids"
)

var (
	// ErrNotFound is returned if no published definition has the name or version.
	ErrNotFound = errors.New("no such definition")
	// ErrRefused is returned if a definition cannot be published. The message has the reason.
	ErrRefused = errors.New("the definition is refused")
	// errLevel is returned with ErrRefused if the feature level of the cluster is too low for a definition.
	errLevel = errors.New("see consort cluster upgrade")
)

// State is the replicated state.
type State interface {
	View(func(*state.View) error) error
	DefinitionsVersion() uint64
	Level() uint32
	Accounts() *state.Accounts
}

// Files is the content store.
type Files interface {
	Put(ctx context.Context, r io.Reader, limit int64) (content.File, error)
	Open(sha256 string) (*content.Reader, error)
	TempDir() (string, error)
}

// Published is one published version of a definition.
type Published struct {
	Record     *state.Definition
	Definition *definition.Definition
	Aliases    []string // without those that an operator has freed
	Closed     string   // a text for users if the definition takes no new jobs, else empty
	Removed    bool
}

// Service publishes and finds definitions.
type Service struct {
	log   command.Log
	state State
	files Files
	guard *auth.Guard

	schemas sync.Map // *inputschema.Schema by *definition.Input

	parsing      singleflight.Group // by name@version
	parsingLarge sync.Mutex

	mu           sync.Mutex
	parsed       map[string]*definition.Definition // by name@version
	cache        map[string]*Published             // results of Get, by its argument
	cacheVersion uint64                            // version of the definitions in the state when the cache was filled
	scriptBytes  int64                             // about what the scripts in parsed need
	loadErrors   []string
	loadWarnings []string
	waiting      []waitingDefinition
}

// New returns a Service.
func New(log command.Log, st State, files Files, guard *auth.Guard) *Service {
	return &Service{log: log, state: st, files: files, guard: guard, parsed: map[string]*definition.Definition{}}
}

// Publish publishes a version of a definition. If it is published already with the same files, nothing changes. Publish
// fails with ErrRefused if the version exists with other files, or if another definition has the name.
func (s *Service) Publish(ctx context.Context, bundle *definition.Bundle, from PackageFiles) error {
	return s.publish(ctx, command.New(command.PrincipalLeader, new(command.PublishDefinition)), bundle, from)
}

// publish stores the files of a bundle, describes it in the PublishDefinition of c, and proposes c.
func (s *Service) publish(ctx context.Context, c *command.Command, bundle *definition.Bundle, from PackageFiles) error {
	d, body := bundle.Definition, c.GetPublishDefinition()
	body.ExactNumbers = true
	body.Name, body.Version, body.Digest = d.Name, d.Version, bundle.Digest
	body.Aliases, body.Title, body.Defaults = d.Aliases, d.Title, defaultValues(d)
	if err := s.checkLevel(ctx, d); err != nil {
		return err
	}
	if err := s.addSignature(body, bundle); err != nil {
		return err
	}
	if err := checkSchemas(ctx, bundle); err != nil {
		return err
	}
	if err := s.holdPackages(ctx, c, bundle, from); err != nil {
		return err
	}
	for _, f := range bundle.Files {
		if err := s.store(ctx, f); err != nil {
			return fmt.Errorf("store %s of %s: %w", f.Path, d.Name, err)
		}
		body.Files = append(body.Files, &command.BundleFile{Path: f.Path, Sha256: f.SHA256, Size: f.Size})
	}

	result, err := s.log.Propose(ctx, c)
	if err != nil {
		return err
	}
	if result.Code == command.Result_OVER_LIMIT || result.Code == command.Result_STOPPED {
		return result.Err()
	}
	if result.Code != command.Result_OK {
		return fmt.Errorf("%w: %s %s: %s", ErrRefused, d.Name, d.Version, result.Message)
	}
	return nil
}

// clusterLevels has the feature level of the release that has brought each level of definitions.
var clusterLevels = map[int]uint32{
	definition.LevelFloor:       command.LevelFloor,
	definition.LevelNextRelease: command.LevelNextRelease,
}

// checkLevel refuses a definition before it is proposed: a leader with an older program would not know to refuse it.
func (s *Service) checkLevel(ctx context.Context, d *definition.Definition) error {
	needed, isKnown := clusterLevels[d.Level()]
	if !isKnown {
		return fmt.Errorf("no feature level is known for definitions of level %d", d.Level())
	}
	if needed <= s.state.Level() {
		return nil
	}
	if err := s.log.WaitRead(ctx); err != nil || needed <= s.state.Level() { // the level may have just risen
		return err
	}
	return fmt.Errorf("%w: %s %s: this needs feature level %d; %w", ErrRefused, d.Name, d.Version, needed, errLevel)
}

// maxDefaults is the maximum size of all default values in a command. If a definition has more, searches for jobs by
// parameters do not find default values.
const maxDefaults = 16 << 10

// defaultValues returns the default values of all parameters except secrets.
func defaultValues(d *definition.Definition) []*command.Parameter {
	values, _ := d.Check(nil, false)
	var all []*command.Parameter
	size := 0
	for v := range values.All() {
		if !v.Default || v.Secret {
			continue
		}
		size += len(v.Name)
		for _, text := range v.Values {
			size += len(text)
		}
		all = append(all, &command.Parameter{Name: v.Name, Values: v.Values})
	}
	if size > maxDefaults {
		return nil
	}
	return all
}

// LoadErrors returns the errors of definitions that the last PublishAll could not publish. Each has file, line and key.
func (s *Service) LoadErrors() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]string(nil), s.loadErrors...)
}

// Problems is LoadErrors and WaitingNotice for a user. Only who may read all access rules gets them: they can name
// definitions that others may not know.
func (s *Service) Problems(p auth.Principal) []string {
	if s.guard.Allow(p, auth.ReadAccounts, auth.Cluster) != nil {
		return nil
	}
	problems := s.LoadErrors()
	if notice := s.WaitingNotice(); notice != "" {
		problems = append(problems, notice)
	}
	return problems
}

// Get returns a definition by "name" (its current version) or "name@version". The name can be an alias.
func (s *Service) Get(ref string) (*Published, error) {
	published := s.state.DefinitionsVersion()
	if e := s.fromCache(ref, published); e != nil {
		return e, nil
	}
	e, err := s.findVersion(ref)
	if err == nil && !ids.IsScript(ref) { // scripts change without a new DefinitionsVersion
		s.addToCache(ref, e, published)
	}
	return e, err
}

// fromCache returns the result of an earlier Get, unless a definition was published since.
func (s *Service) fromCache(ref string, published uint64) *Published {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cacheVersion != published {
		return nil
	}
	return s.cache[ref]
}

func (s *Service) addToCache(ref string, e *Published, published uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cacheVersion != published || s.cache == nil {
		s.cache, s.cacheVersion = map[string]*Published{}, published
	}
	s.cache[ref] = e
}

func (s *Service) findVersion(ref string) (*Published, error) {
	name, version, _ := strings.Cut(ref, "@")
	var (
		record *state.Definition
		closed *state.ClosedDefinition
	)
	err := s.state.View(func(v *state.View) (err error) {
		if record, err = v.Definition(name, version); err != nil {
			return err
		}
		closed, err = v.ClosedDefinition(record.Name)
		return err
	})
	if errors.Is(err, state.ErrNotFound) {
		return nil, fmt.Errorf("%w: %q", ErrNotFound, ref)
	}
	if err != nil {
		return nil, err
	}
	return s.parseRecord(record, closed)
}

// OfJob returns the definition of a job. It has the same result as Get with the name and version, but usually needs
// no access to the state.
func (s *Service) OfJob(name, version string) (*definition.Definition, error) {
	s.mu.Lock()
	d := s.parsed[name+"@"+version]
	s.mu.Unlock()
	if d != nil {
		return d, nil
	}
	entry, err := s.Get(name + "@" + version)
	if err != nil {
		return nil, err
	}
	return entry.Definition, nil
}

// Find is Get for a user who looks for a code: it fails with ErrNotFound if p may not use the definition.
func (s *Service) Find(p auth.Principal, ref string) (*Published, error) {
	e, err := s.Get(ref)
	if err == nil && !s.mayRead(p, e.Record) {
		mayRead := func(renewed auth.Principal) bool { return s.mayRead(renewed, e.Record) }
		return nil, s.guard.Refuse(p, fmt.Errorf("%w: %q", ErrNotFound, ref), mayRead)
	}
	return e, err
}

// List returns the current version of every definition that p may use, by name. It leaves out withdrawn and removed
// ones. It fails with auth.ErrUnauthenticated if p must log in to see which there are.
func (s *Service) List(p auth.Principal) ([]*Published, error) {
	if err := s.guard.Allow(p, auth.ListDefinitions, auth.Cluster); err != nil {
		return nil, err
	}
	return s.listRemaining(func(r *state.Definition) bool {
		return !r.IsWithdrawn() && s.mayRead(p, r)
	})
}

// GetFunc is Get for the current version that match accepts, also if it is withdrawn. Of several, it returns the one
// that was published first. It reads all definitions.
func (s *Service) GetFunc(match func(*definition.Definition) bool) (*Published, error) {
	all, err := s.list(func(*state.Definition) bool { return true })
	if err != nil {
		return nil, err
	}
	if all = slices.DeleteFunc(all, func(e *Published) bool { return !match(e.Definition) }); len(all) == 0 {
		return nil, ErrNotFound
	}
	byAge := func(a, b *Published) int { return cmp.Compare(a.Record.PublishedUs, b.Record.PublishedUs) }
	return slices.MinFunc(all, byAge), nil
}

// listRemaining is list without the removed definitions.
func (s *Service) listRemaining(wanted func(*state.Definition) bool) ([]*Published, error) {
	all, err := s.list(wanted)
	return slices.DeleteFunc(all, func(e *Published) bool { return e.Removed }), err
}

func (s *Service) list(wanted func(*state.Definition) bool) ([]*Published, error) {
	var records []*state.Definition
	closed := map[string]*state.ClosedDefinition{}
	err := s.state.View(func(v *state.View) (err error) {
		if records, err = v.Definitions(); err != nil {
			return err
		}
		all, err := v.ClosedDefinitions()
		for _, d := range all {
			closed[d.Name] = d
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	sort.Slice(records, func(i, j int) bool { return records[i].Name < records[j].Name })
	entries := make([]*Published, 0, len(records))
	for _, r := range records {
		if !wanted(r) {
			continue
		}
		e, err := s.parseRecord(r, closed[r.Name])
		if err != nil {
			return nil, err
		}
		entries = append(entries, e)
	}
	return entries, nil
}

// Source returns the published definition.toml.
func (s *Service) Source(record *state.Definition) ([]byte, error) {
	for _, f := range record.Files {
		if f.Path != definition.MainFile {
			continue
		}
		file, err := s.files.Open(f.Sha256)
		if err != nil {
			return nil, fmt.Errorf("read %s of %s: %w", f.Path, record.Name, err)
		}
		defer file.Close()
		return io.ReadAll(io.LimitReader(file, definition.MaxFileSize))
	}
	return nil, fmt.Errorf("the code %s %s has no file %s", record.Name, record.Version, definition.MainFile)
}

// parseRecord returns a published version. closed is nil if the definition is open.
func (s *Service) parseRecord(record *state.Definition, closed *state.ClosedDefinition) (*Published, error) {
	published := &Published{Record: record}
	if len(record.Aliases) > 0 {
		err := s.state.View(func(v *state.View) error {
			published.Aliases = v.Aliases(record)
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	if closed != nil {
		published.Closed, published.Removed = closed.Text(), closed.Removed
	}
	if record.IsWithdrawn() {
		published.Closed = record.Notice()
	}
	if published.Definition = s.parsedBefore(record); published.Definition != nil {
		return published, nil
	}

	d, err, _ := s.parsing.Do(record.Ref(), func() (any, error) { return s.parse(record) })
	if err != nil {
		return nil, err
	}
	published.Definition = d.(*definition.Definition)
	return published, nil
}

func (s *Service) parsedBefore(record *state.Definition) *definition.Definition {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.parsed[record.Ref()]
}

// parse reads a version into the cache. All requests share the result, so no meter counts its memory. Instead, large
// versions are parsed one at a time.
func (s *Service) parse(record *state.Definition) (*definition.Definition, error) {
	const large = 1 << 20
	if definition.ParseMemory(s.Files(record)) > large {
		s.parsingLarge.Lock()
		defer s.parsingLarge.Unlock()
	}

	source, err := s.Source(record)
	if err != nil {
		return nil, err
	}
	var paths []string
	for _, f := range record.Files {
		paths = append(paths, f.Path)
	}
	d, err := definition.Parse(record.Name+"/"+definition.MainFile, source, paths...)
	if err != nil {
		return nil, fmt.Errorf("parse published definition: %w", err)
	}
	if err := s.readLock(record, d); err != nil {
		return nil, err
	}
	if !record.ExactNumbers {
		d = d.WithFirstSpelling()
	}
	d.Name, d.Version, d.Key = record.Name, record.Version, record.Key // as a draft or a script is stored
	s.mu.Lock()
	if d.IsPrivate() {
		s.makeRoomFor(record)
	}
	s.parsed[record.Ref()] = d
	s.mu.Unlock()
	return d, nil
}
