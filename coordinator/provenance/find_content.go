package provenance

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/state"
)

// projectCursorLen is the length of a position among the files of projects. They follow the files of the state's index,
// whose positions are longer.
const projectCursorLen = 4

// FilesWithContent lists the files with a SHA-256 that p may read. The error is ErrNotFound if there are none.
func (s *Service) FilesWithContent(
	ctx context.Context, p auth.Principal, sha256, cursor string, limit int,
) (*Page[Node], error) {
	sha256, _ = strings.CutPrefix(strings.ToLower(sha256), "sha256:")
	queryKey := newQueryKey("content", sha256)
	from, err := s.openCursor(queryKey, cursor)
	if err != nil {
		return nil, err
	}

	page := &contentPage{service: s, caller: p, sha: sha256, limit: pageSize(limit), next: from}
	err = s.view(ctx, func(v *state.View) error {
		if len(from) == projectCursorLen {
			return page.addOfProjects(v, int(binary.BigEndian.Uint32(from)))
		}
		if err := page.addIndexed(v); err != nil || page.next != nil {
			return err
		}
		return page.addOfProjects(v, 0)
	})
	if err != nil {
		return nil, err
	}
	if len(page.items) == 0 && from == nil {
		return nil, fmt.Errorf("%w: no file that you may read has the SHA-256 %.64q", ErrNotFound, sha256)
	}
	return &Page[Node]{page.items, s.sealCursor(queryKey, page.next)}, nil
}

// IndexedWithContent returns the first files of FilesWithContent, without the slower search among projects.
func (s *Service) IndexedWithContent(ctx context.Context, p auth.Principal, sha256 string, limit int) ([]Node, error) {
	page := &contentPage{service: s, caller: p, sha: sha256, limit: limit}
	err := s.view(ctx, page.addIndexed)
	return page.items, err
}

type contentPage struct {
	service *Service
	caller  auth.Principal
	sha     string
	limit   int

	items []Node
	next  []byte
}

func (page *contentPage) addIndexed(v *state.View) error {
	for read := 0; read < maxRightsChecks; {
		found, next, err := v.Occurrences(page.sha, page.next, page.limit-len(page.items))
		if err != nil {
			return err
		}
		page.next = next
		read += len(found) + 1

		for _, o := range found {
			f, err := page.service.foundFile(v, page.caller, o.Entity)
			if err == nil {
				err = page.add(v, f)
			}
			if err != nil && !errors.Is(err, ErrNotFound) {
				return err
			}
		}
		if next == nil || len(page.items) == page.limit {
			break
		}
	}
	return nil
}

func (page *contentPage) addOfProjects(v *state.View, skipped int) error {
	finder := page.service.newUseFinder(v, page.caller, nil)
	files, err := finder.filesWithContent(page.sha)
	if len(page.items)+len(files) == 0 && err == nil {
		err = finder.damage // "no job has used it" could be wrong
	}
	page.next = nil
	for i := skipped; i < len(files) && err == nil; i++ {
		if len(page.items) == page.limit {
			page.next = binary.BigEndian.AppendUint32(nil, uint32(i))
			break
		}
		err = page.add(v, files[i])
	}
	return err
}

func (page *contentPage) add(v *state.View, f *readableFile) (err error) {
	f.info.Retracted, err = currentRetraction(v, f.local)
	page.items = append(page.items, Node{ID: node{fileNode, f.local}.qname().String(), Kind: KindFile, File: &f.info})
	return err
}
