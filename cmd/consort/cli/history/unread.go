package history

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"consort/shared/script"
)

// Unread has the files that the jobs of one command have received, and have not read on their nodes. These are most
// files of a project, and the same for most steps, so they are a List. A sweep has one Unread for each command whose
// rows it keeps.
type Unread struct {
	Dir      string              `json:"dir"`
	Files    List                `json:"files"`              // see unreadLine
	Accepted map[string]Accepted `json:"accepted,omitempty"` // by path
}

// unreadLine has a path that is relative to Unread.Dir, because a move of the project does not rewrite lists.
func unreadLine(relative string, f Input) string {
	return fmt.Sprintf("%s %d %d %s %s", f.SHA256, f.Size, f.Modified, f.Code, relative)
}

func parseUnreadLine(line string) (relative string, f Input, ok bool) {
	fields := strings.SplitN(line, " ", 5)
	if len(fields) < 5 {
		return "", f, false
	}
	f.SHA256 = fields[0]
	f.Size, _ = strconv.ParseInt(fields[1], 10, 64) // a damaged number makes the file look edited
	f.Modified, _ = strconv.ParseInt(fields[2], 10, 64)
	f.Code = fields[3]
	return fields[4], f, true
}

// noteUnread must come before Narrow.
func (s *Step) noteUnread() {
	in := s.Inputs
	if !in.OnlyNode {
		return
	}
	in.applyReports()

	var lines []string
	for _, path := range slices.Sorted(maps.Keys(in.Files)) {
		if f := in.Files[path]; f.Access == script.NotRead && f.SHA256 != "" {
			relative, _ := filepath.Rel(s.Dir, path) // it has come from a relative path
			lines = append(lines, unreadLine(relative, f))
		}
	}
	if lines != nil {
		in.Unread = append(in.Unread, Unread{Dir: s.Dir, Files: List{Names: lines}})
	}
}

func (in *Inputs) inheritUnread(earlier *Inputs) {
	for _, old := range earlier.Unread {
		isSame := func(u Unread) bool {
			return u.Dir == old.Dir && slices.Equal(u.Files.Names, old.Files.Names) && slices.Equal(u.Files.Pieces, old.Files.Pieces)
		}
		if !slices.ContainsFunc(in.Unread, isSame) {
			old.Accepted = maps.Clone(old.Accepted)
			in.Unread = append(in.Unread, old)
		}
	}
}

// UnreadFiles yields the files by path, with their Content, Code and Accepted.
func (r *Record) UnreadFiles(u Unread) iter.Seq2[string, Input] {
	return func(yield func(string, Input) bool) {
		for _, line := range r.Expand(u.Files) {
			relative, f, ok := parseUnreadLine(line)
			path := filepath.Join(u.Dir, relative)
			f.Accepted = u.Accepted[path]
			if ok && !yield(path, f) {
				return
			}
		}
	}
}

// acceptUnread is the part of Accept for these files.
func (r *Record) acceptUnread(ctx context.Context, disk *Disk, in *Inputs, isMeant func(path string) bool) (hasChanged bool) {
	for i := range in.Unread {
		u := &in.Unread[i]
		for path, f := range r.UnreadFiles(*u) {
			if !isMeant(path) || disk.CompareInput(ctx, path, f) != Edited {
				continue
			}
			accepted := Accepted{Content: disk.Content(ctx, path)}
			if f.Code != "" {
				accepted.Code = readCode(path).Code
			}
			if u.Accepted == nil {
				u.Accepted = map[string]Accepted{}
			}
			u.Accepted[path] = accepted
			hasChanged = true
		}
	}
	return hasChanged
}
