package ownscript

import (
	"slices"
	"strings"

	"consort/cmd/consort/cli/ownscript/lists"
	"consort/shared/config"
	"consort/shared/delivery"
)

// recordLists fills Origin.Lists. The lists that this command does not use count too, because the next one may.
func (s *Script) recordLists() {
	files := s.dependencies.project.All()
	for p := range s.files.All() {
		if lists.FoundFrom(p) != nil {
			files = append(files, p)
		}
	}
	if adjacent := s.dependencies.project.Adjacent(s.main); adjacent != "" {
		files = append(files, adjacent)
	}
	if named := config.ExpandHome(s.Packages); s.isFile(named) {
		files = append(files, s.relative(named))
	}

	s.Origin.Lists = map[string]bool{}
	for _, file := range slices.Compact(slices.Sorted(slices.Values(files))) {
		s.recordList(file)
	}
	if s.Image != "" {
		s.Origin.Lists[strings.ToLower(s.Image)] = true
	}
}

func (s *Script) recordList(file string) {
	for _, p := range s.dependencies.project.References(file) {
		for _, local := range []string{s.local(p), delivery.WithoutLinks(s.local(p))} {
			s.Origin.Lists[strings.ToLower(s.Origin.Shown(local))] = true
		}
	}
}
