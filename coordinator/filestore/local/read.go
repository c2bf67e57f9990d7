package local

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"consort/coordinator/content"
	"consort/coordinator/filestore"
	"consort/coordinator/replica"
)

var errAway = fmt.Errorf("%w: it is on a coordinator that does not answer", content.ErrAway)

// Open opens the file on this node's disk, or else that of another node.
func (s *Store) Open(sum string) (*content.Reader, error) {
	return filestore.OpenOnDiskOr(s.cfg.Disk, sum, func(notHere error) (*content.Reader, error) {
		s.cfg.Hints.Add(sum)
		download := func(offset int64) (io.ReadCloser, int64, error) { return s.downloadFromAny(sum, offset, notHere) }
		return filestore.OpenRemote(sum, download, func() {}) // the sending node checks each block
	})
}

// downloadFromAny fails with missing if all other nodes answer that they do not have a file.
func (s *Store) downloadFromAny(sum string, offset int64, missing error) (io.ReadCloser, int64, error) {
	for _, m := range s.order(sum, s.cfg.Replica.Others()) {
		body, size, err := s.downloadFrom(m, sum, offset)
		if err == nil {
			return body, size, nil
		}
		if !errors.Is(err, content.ErrNotFound) {
			missing = errAway
		}
	}
	return nil, 0, missing
}

func (s *Store) downloadFrom(m replica.Member, sum string, offset int64) (io.ReadCloser, int64, error) {
	if s.silence.isSilent(m.ID) {
		return nil, 0, errAway
	}
	d, err := s.beginDownload(s.life, m, wish{Sums: []string{sum}, Offset: offset})
	if err != nil {
		return nil, 0, err
	}
	size, err := d.next()
	if err != nil {
		return nil, 0, errors.Join(err, d.Close())
	}
	return d, size, nil
}

// Stat returns the size of a file that any node has.
func (s *Store) Stat(sum string) (content.File, error) {
	file, err := s.cfg.Disk.Stat(sum)
	if err == nil {
		return file, nil
	}
	switch found := s.search(s.life, []string{sum}, 1); {
	case len(found.holders[0]) > 0:
		return content.File{SHA256: sum, Size: found.sizes[0]}, nil
	case len(found.silent) > 0:
		return file, errAway
	}
	return file, err
}

// places is the result of a search.
type places struct {
	holders [][]string // for each file, the nodes that have it
	sizes   []int64
	silent  []string // nodes that did not answer
}

// search asks all members for files. It ends early when each file has enough holders.
func (s *Store) search(ctx context.Context, sums []string, enough int) places {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type answer struct {
		node  string
		sizes []int64
	}
	members := s.cfg.Replica.Members()
	answers := make(chan answer, len(members))
	for _, m := range members {
		go func() { answers <- answer{m.ID, s.askSizes(ctx, m, sums)} }()
	}

	found := places{holders: make([][]string, len(sums)), sizes: make([]int64, len(sums))}
	for range members {
		a := <-answers
		if a.sizes == nil {
			found.silent = append(found.silent, a.node)
		}
		for i, size := range a.sizes {
			if size != absent {
				found.holders[i], found.sizes[i] = append(found.holders[i], a.node), size
			}
		}
		if !slices.ContainsFunc(found.holders, func(nodes []string) bool { return len(nodes) < enough }) {
			break
		}
	}
	return found
}

// Inspect counts the copies on the nodes that answer.
func (s *Store) Inspect(ctx context.Context, files []content.File) []filestore.Condition {
	voters := len(s.voters())
	wanted := min(s.cfg.Copies, voters)
	found := s.search(ctx, sumsOf(files), wanted)
	conditions := make([]filestore.Condition, len(files))
	for i, holders := range found.holders {
		switch n := len(holders); {
		case n >= wanted:
			conditions[i] = filestore.Complete
		case n >= SafeCopies:
			conditions[i] = filestore.Safe
		case n > 0:
			conditions[i] = filestore.Unsafe
		case len(found.silent) > 0:
			conditions[i] = filestore.Away
		default:
			conditions[i] = filestore.Lost
		}
	}
	return conditions
}
