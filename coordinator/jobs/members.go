package jobs

import (
	"context"
	"fmt"
	"path"
	"sync"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/uws"
)

// memberCacheFiles is how many files and folders the cache has, of all collections together.
const memberCacheFiles = 200_000

// MemberMemory is about how many bytes a member of a Listing needs.
const MemberMemory = 300

// Members calls fn for every member of a collection, in the order of the manifest. Some can be folders.
func (s *Service) Members(ctx context.Context, j *Job, o *command.Output, fn func(*command.File) error) error {
	return s.eachMember(ctx, j, o.Id, fn)
}

func (s *Service) eachMember(ctx context.Context, j *Job, result string, fn func(*command.File) error) error {
	return s.view(ctx, func(v *state.View) error {
		for part, err := range v.ManifestParts(j.Id, j.ResultsEpoch, 0) {
			if err != nil {
				return err
			}
			for _, f := range part.Files {
				if f.Output != result {
					continue
				}
				if err := fn(f); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// Listing has all members of a collection. It is shared, so it must not be changed.
type Listing struct {
	Files   []*command.File
	Folders []string // those that are empty or match the output; they end in "/"
	Root    string   // of a result that is one folder: its path, with which all other paths begin
	byPath  map[string]*command.File
}

func (l *Listing) size() int { return len(l.Files) + len(l.Folders) }

func (l *Listing) add(o *command.Output, f *command.File) {
	if !f.IsFolder() {
		l.Files, l.byPath[f.Path] = append(l.Files, f), f
		return
	}
	l.Folders = append(l.Folders, f.Path)
	if o.Folder && (l.Root == "" || len(f.Path) < len(l.Root)) {
		l.Root = f.Path
	}
}

// Listing returns the members of a collection. Clients fetch them in many requests, so the manifest is read once and
// kept: it never changes after the commit.
func (s *Service) Listing(ctx context.Context, j *Job, o *command.Output) (*Listing, error) {
	key := collection{j.Id, o.Id, j.ResultsEpoch, uws.Phase(j.Phase) == uws.Archived}
	if l := s.members.get(key); l != nil {
		return l, nil
	}

	l := &Listing{byPath: make(map[string]*command.File, o.Files)}
	err := s.Members(ctx, j, o, func(f *command.File) error {
		l.add(o, f)
		return nil
	})
	if err != nil {
		return nil, err
	}
	if l.size() > 0 { // otherwise the manifest was removed meanwhile
		s.members.put(key, l)
	}
	return l, nil
}

// OpenMember opens one file of a collection by its path. The caller closes it.
func (s *Service) OpenMember(ctx context.Context, j *Job, o *command.Output, member string) (*File, error) {
	l, err := s.Listing(ctx, j, o)
	if err != nil {
		return nil, err
	}
	if l.byPath[member] == nil {
		return nil, fmt.Errorf("%w: %s has no file %.200q", command.ErrNotFound, o.Id, member)
	}
	return s.OpenListed(j, l.byPath[member])
}

// OpenListed opens a file of a collection that Members has listed. The caller closes it.
func (s *Service) OpenListed(j *Job, f *command.File) (*File, error) {
	if f.Stayed {
		if err := s.checkSent(j, &command.Output{Id: f.Output, Stay: new(command.Stay)}); err != nil {
			return nil, err
		}
	}
	return s.openFile(j, path.Base(f.Path), f.Sha256, f.Size, f.ContentType)
}

type collection struct {
	job, result string
	epoch       uint64
	archived    bool
}

// memberCache has the files of the collections that were used last.
type memberCache struct {
	mu    sync.Mutex
	order []collection // oldest first
	files map[collection]*Listing
	total int
}

func (c *memberCache) get(key collection) *Listing {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.files[key]
}

func (c *memberCache) put(key collection, l *Listing) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.files == nil {
		c.files = map[collection]*Listing{}
	}
	if _, known := c.files[key]; known {
		return
	}
	c.order, c.files[key], c.total = append(c.order, key), l, c.total+l.size()
	for c.total > memberCacheFiles && len(c.order) > 1 {
		oldest := c.order[0]
		c.total -= c.files[oldest].size()
		delete(c.files, oldest)
		c.order = c.order[1:]
	}
}
