package attempts

import (
	"bufio"
	"bytes"
	"slices"
	"sync"

	"golang.org/x/sync/singleflight"

	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/shared/filelist"
)

// maxKeptMembers limits the files of all lists in memory, at about 100 bytes each.
const maxKeptMembers = 4 * filelist.MaxFiles

// folderMembers has the hashes of the files of folders that sites fetch. A site asks for each file on its own.
type folderMembers struct {
	reading  singleflight.Group
	scanning sync.Mutex // one list at a time, because no meter counts what all requests share

	mu    sync.Mutex
	lists map[string][]string // sorted, by the hash of the list
	total int
}

// findInFolders returns the input whose folder has a file, or nil. An error is about that input's list.
func (s *Service) findInFolders(inputs []*command.Input, sha256 string) (*command.Input, error) {
	for _, in := range inputs {
		if in.Folder == nil {
			continue
		}
		hashes, err := s.folders.get(in.Sha256, s.cfg.Files.Open)
		if _, found := slices.BinarySearch(hashes, sha256); found || err != nil {
			return in, err
		}
	}
	return nil, nil
}

func (m *folderMembers) get(list string, open func(string) (*content.Reader, error)) ([]string, error) {
	m.mu.Lock()
	hashes, kept := m.lists[list]
	m.mu.Unlock()
	if kept {
		return hashes, nil
	}

	read, err, _ := m.reading.Do(list, func() (any, error) {
		hashes, err := m.readHashes(list, open)
		if err == nil {
			m.keep(list, hashes)
		}
		return hashes, err
	})
	return read.([]string), err
}

// keep drops lists at random when there is no room.
func (m *folderMembers) keep(list string, hashes []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for other, its := range m.lists {
		if other == list || m.total+len(hashes) > maxKeptMembers {
			delete(m.lists, other)
			m.total -= len(its) + 1
		}
	}
	if m.lists == nil {
		m.lists = map[string][]string{}
	}
	m.lists[list], m.total = hashes, m.total+len(hashes)+1
}

func (m *folderMembers) readHashes(list string, open func(string) (*content.Reader, error)) (hashes []string, _ error) {
	f, err := open(list)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	m.scanning.Lock()
	defer m.scanning.Unlock()
	lines := bufio.NewScanner(f) // the paths are not needed, and can be much larger
	for lines.Scan() {
		sum, _, _ := bytes.Cut(lines.Bytes(), []byte("  "))
		hashes = append(hashes, string(sum))
	}
	slices.Sort(hashes)
	return slices.Compact(hashes), lines.Err()
}
