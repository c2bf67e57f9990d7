package move

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"consort/cmd/consort/cli/move/installation"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/opus"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// stored is a version on the server.
type stored struct {
	userapi.DefinitionVersion
	content string // empty unless it came from OPUS
	oldName string
	// hasOtherPrefix is set if its script gets input files under other names than this run would give it.
	hasOtherPrefix bool
}

func (m *mover) moveCodes(ctx context.Context) error {
	taken := map[string]bool{}
	// A code whose name needs no change chooses first.
	var all, renamed []*code
	for _, old := range slices.Sorted(maps.Keys(m.codes)) {
		if old == opus.DefinitionName(old) {
			all = append(all, m.codes[old])
		} else {
			renamed = append(renamed, m.codes[old])
		}
	}
	all = append(all, renamed...)
	for i, c := range all {
		m.Progress(fmt.Sprintf("codes: %d of %d", i+1, len(all)))
		if len(c.versions) == 0 {
			continue
		}
		have, err := m.chooseName(ctx, c, taken)
		if err == nil {
			err = m.moveCode(ctx, c, have)
		}
		if err != nil {
			return fmt.Errorf("import the code %s: %w", c.old, err)
		}
	}
	slices.Sort(m.Current)
	return nil
}

// chooseName sets the name of a code: the first that is free or has this code already. It returns the versions there.
func (m *mover) chooseName(ctx context.Context, c *code, taken map[string]bool) ([]stored, error) {
	base := opus.DefinitionName(c.old)
	for n := 1; ; n++ {
		if c.name = base; n > 1 {
			suffix := "-" + strconv.Itoa(n)
			c.name = strings.TrimRight(base[:min(len(base), ids.MaxName-len(suffix))], "-") + suffix
		}
		have, free, err := m.storedVersions(ctx, c.name)
		if err != nil {
			return nil, err
		}
		c.exists = slices.ContainsFunc(have, func(s stored) bool { return s.oldName == c.old })
		if !c.exists && (!free || taken[c.name]) {
			continue
		}
		_, c.hadRule = m.rules[c.name]
		if taken[c.name] = true; n > 1 {
			m.note("code", c.old, "the code is named %s in Consort, because another code already has the name %s", c.name, base)
		}
		return have, nil
	}
}

func (m *mover) storedVersions(ctx context.Context, name string) (have []stored, free bool, err error) {
	current, err := m.To.Definition(ctx, name)
	if userapi.IsNotFound(err) {
		return nil, true, nil
	} else if err != nil || current.Name != name { // an alias
		return nil, false, err
	}
	for _, v := range current.Versions {
		d, err := m.To.Definition(ctx, name+"@"+v.Version)
		if err != nil {
			return nil, false, err
		}
		var content struct {
			Opus   *definition.Opus
			Inputs []struct{}
		}
		text, err := json.Marshal(d.Content)
		if err != nil {
			return nil, false, err
		}
		if err := json.Unmarshal(text, &content); err != nil {
			return nil, false, err
		}
		s := stored{DefinitionVersion: v}
		if content.Opus != nil {
			s.hasOtherPrefix = len(content.Inputs) > 0 && content.Opus.InputPrefix != m.prefix
			s.oldName, s.content = content.Opus.Name, contentOf(func(path string) string {
				i := slices.IndexFunc(d.Files, func(f userapi.DefinitionFile) bool { return f.Path == path })
				if i < 0 {
					return ""
				}
				return d.Files[i].SHA256
			})
		}
		have = append(have, s)
	}
	return have, false, nil
}

// moveCode publishes the versions that the server lacks, the current one first.
func (m *mover) moveCode(ctx context.Context, c *code, have []stored) error {
	for _, v := range c.versions {
		i := findStored(have, v)
		misnamed := ""
		if i >= 0 && v.Kind == installation.Current && m.mustRename(c, have, have[i]) {
			misnamed, i = c.name+"@"+have[i].Version, -1
		}
		var err error
		if i >= 0 {
			m.Versions.Kept++
			err = m.keep(c, v, have[i])
		} else if err = m.publish(ctx, c, v, have); err == nil {
			m.Versions.Added++
			i, have = len(have), append(have, stored{DefinitionVersion: userapi.DefinitionVersion{Version: v.number}})
		}
		if isRefusal(err) {
			m.leaveOut(&m.Versions, "code", c.old, fmt.Sprintf("%s: %v", v.Path, err))
			continue
		} else if err != nil {
			return err
		}
		c.exists = true
		if err := m.close(ctx, c); err != nil {
			return err
		}
		if err := m.withdraw(ctx, misnamed); err != nil {
			return err
		}
		switch ref := c.name + "@" + v.number; {
		case have[i].Status == "withdrawn":
		case v.Kind == installation.Current:
			c.runnable, m.Current = true, append(m.Current, ref)
		case v.Kind == installation.Earlier:
			if err := m.withdraw(ctx, ref); err != nil {
				return err
			}
		}
	}
	return nil
}

// findStored returns the place of the stored version with the content of v, or -1. It prefers one with this run's prefix.
func findStored(have []stored, v *version) int {
	found := -1
	for i, s := range have {
		isRetired := s.Status == "withdrawn" && s.Reason == siteapi.WithdrawnByImport
		switch {
		case s.content != v.content:
		case v.Kind == installation.Current && isRetired:
		case v.Kind != installation.Unchecked && ids.IsDraft(s.Version):
		case found < 0, have[found].hasOtherPrefix && !s.hasOtherPrefix:
			found = i
		}
	}
	return found
}

// mustRename reports whether the current version of a code must be published again, so that its script gets the right
// names. A version that an author has withdrawn or replaced here stays as it is.
func (m *mover) mustRename(c *code, have []stored, current stored) bool {
	if !current.hasOtherPrefix || current.Status == "withdrawn" {
		return false
	}
	isLater := func(s stored) bool {
		isOpen := s.Status != "withdrawn" && !ids.IsDraft(s.Version)
		return isOpen && slices.Compare(parts(s.Version), parts(current.Version)) > 0
	}
	if slices.ContainsFunc(have, isLater) {
		m.note("code", c.old, "an author has published a later version here; check its opus.input_prefix, because in "+
			"OPUS %s", opus.DescribeInputPrefix(m.prefix))
		return false
	}
	return true
}

// withdraw withdraws the version with a reference, if that is not empty.
func (m *mover) withdraw(ctx context.Context, ref string) error {
	if ref == "" || m.DryRun {
		return nil
	}
	return m.To.SetDefinitionStatus(ctx, ref, userapi.DefinitionStatus{Status: "withdrawn", Reason: siteapi.WithdrawnByImport})
}

// keep takes a version that an earlier run has published.
func (m *mover) keep(c *code, v *version, s stored) error {
	converted, err := m.convert(v.Description, opus.Options{Name: c.name})
	if err == nil {
		v.number, v.definition = s.Version, converted.Bundle.Definition
	}
	return err
}

func (m *mover) publish(ctx context.Context, c *code, v *version, have []stored) error {
	o := opus.Options{Name: c.name, NoAlias: c.name != opus.DefinitionName(c.old)}
	if other, err := m.To.Definition(ctx, c.old); err == nil && other.Name != c.name {
		o.NoAlias = true
	}
	converted, err := m.convert(v.Description, o)
	if err != nil {
		return err
	}
	own := converted.Bundle.Definition.Version
	if o.Version = chooseNumber(v.Kind, own, have); o.Version != own {
		if converted, err = m.convert(v.Description, o); err != nil {
			return err
		}
	}
	number := o.Version
	if !m.DryRun {
		if err := m.close(ctx, c); err != nil {
			return err
		}
		published, err := m.To.Publish(ctx, converted.Bundle, v.Kind == installation.Unchecked)
		if err != nil {
			return err
		}
		number = published.Version
	}
	v.number, v.definition = number, converted.Bundle.Definition
	switch {
	case v.Path == placeholderPath:
		m.note("code", c.old, "the code has jobs, but no readable description; the jobs are attached to the "+
			"withdrawn version %s@%s",
			c.name, number)
	case v.Kind == installation.Current:
		if number != own {
			m.note("code", c.old, "the code is published as version %s, because %s or a later version already "+
				"exists with different files or other names for inputs", number, own)
		}
		for _, line := range converted.Report {
			m.note("code", c.old, "%s", line)
		}
	}
	return nil
}

// chooseNumber returns the number of a new version. A current one must be higher than all that users can run.
func chooseNumber(kind installation.Kind, own string, have []stored) string {
	exists := func(number string) bool {
		return slices.ContainsFunc(have, func(s stored) bool { return s.Version == number })
	}
	switch kind {
	case installation.Earlier:
		for n := 1; ; n++ {
			if number := "0." + strconv.Itoa(n); !exists(number) {
				return number
			}
		}
	case installation.Current:
		for _, s := range have {
			if s.Status != "withdrawn" && !ids.IsDraft(s.Version) && slices.Compare(parts(s.Version), parts(own)) > 0 {
				own = s.Version
			}
		}
		for exists(own) {
			p := append(parts(own), 0, 0)
			own = fmt.Sprintf("%d.%d.%d", p[0], p[1], p[2]+1)
		}
	}
	return own
}

func parts(version string) (numbers []int) {
	for part := range strings.SplitSeq(version, ".") {
		n, _ := strconv.Atoi(part)
		numbers = append(numbers, n)
	}
	return numbers
}
