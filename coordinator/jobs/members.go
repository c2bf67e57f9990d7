package jobs

import (
	"context"
	"fmt"
	"path"
	"strings"
	"sync"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/meter"
	"consort/shared/uws"
)

// memberCacheBytes limits the cache, for all collections together. A single one can be larger.
const memberCacheBytes = 64 << 20

// MemberMemory is about how many bytes a member of a Listing needs, without its path.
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
				if f.Output != result || j.Private.Has(f) {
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

// readMembers returns the members of a collection that are in a folder, or all for "". count gets their bytes before
// they are held. It can wait, so it is not called during a view of the state.
func (s *Service) readMembers(
	ctx context.Context, j *Job, result, folder string, count func(bytes int) error,
) (members []*command.File, err error) {
	prefix := ""
	if folder != "" {
		prefix = folder + "/"
	}
	read := func(room int) (bytes int, err error) {
		members = nil
		err = s.eachMember(ctx, j, result, func(f *command.File) error {
			if !strings.HasPrefix(f.Path, prefix) {
				return nil
			}
			if bytes += MemberMemory + len(f.Path); bytes <= room {
				members = append(members, f)
			}
			return nil
		})
		return bytes, err
	}
	bytes, err := read(meter.Free)
	if err == nil {
		err = count(bytes)
	}
	if err == nil && bytes > meter.Free {
		_, err = read(bytes)
	}
	return members, err
}

// Listing has all members of a collection. It is shared, so it must not be changed.
type Listing struct {
	Files   []*command.File
	Folders []string // those that are empty or match the output; they end in "/"
	Root    string   // of a result that is one folder: its path, with which all other paths begin
	byPath  map[string]*command.File
	bytes   int
}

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
// kept: it does not change after the commit.
func (s *Service) Listing(ctx context.Context, j *Job, o *command.Output) (*Listing, error) {
	key := collection{j.Id, o.Id, o.Sha256, j.ResultsEpoch, uws.Phase(j.Phase) == uws.Archived, j.Private}
	if l := s.members.get(key); l != nil {
		return l, nil
	}

	hold := meter.NewHold(ctx)
	defer hold.Release() // the cache has its own limit
	members, err := s.readMembers(ctx, j, o.Id, "", hold.Add)
	if err != nil {
		return nil, err
	}
	l := &Listing{byPath: make(map[string]*command.File, len(members)), bytes: hold.Bytes()}
	for _, f := range members {
		l.add(o, f)
	}
	if len(members) > 0 { // otherwise the manifest was removed meanwhile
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
	sha256      string // changes when an import repairs the job
	epoch       uint64
	archived    bool
	without     *Private // readers of the same files share it; see privateCache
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
	c.order, c.files[key], c.total = append(c.order, key), l, c.total+l.bytes
	for c.total > memberCacheBytes && len(c.order) > 1 {
		oldest := c.order[0]
		c.total -= c.files[oldest].bytes
		delete(c.files, oldest)
		c.order = c.order[1:]
	}
}
