package definitions

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/retry"
)

// waitingGap is the time between two looks at the feature level and the sites, while definitions wait for them.
const waitingGap = time.Second

// waitingDefinition is a definition of a folder that is not published yet.
type waitingDefinition struct {
	folder Folder
	dir    string
	bundle *definition.Bundle
	sites  []string // for which it waited at the last look
}

// LosingSites returns the sites that may run the current version of a code, and are not known to run the next one.
type LosingSites func(current *Published, next *definition.Bundle) ([]string, error)

// replacedBy returns the version that a built-in definition would replace. It is nil if there is none that runs, or if
// the definition is published already.
func (s *Service) replacedBy(w waitingDefinition) *Published {
	if !w.folder.BuiltIn {
		return nil
	}
	d := w.bundle.Definition
	err := s.state.View(func(v *state.View) error {
		_, err := v.Definition(d.Name, d.Version)
		return err
	})
	if err == nil {
		return nil
	}

	current, err := s.Get(d.Name)
	if err != nil || current.Removed || current.Record.IsWithdrawn() {
		return nil
	}
	return current
}

// PublishWaiting publishes the definitions that PublishAll has left, when the feature level has risen and no site loses
// a built-in code. It returns when none is left, or ctx ends. LoadErrors gets those that are refused then.
func (s *Service) PublishWaiting(ctx context.Context, losing LosingSites) {
	s.mu.Lock()
	waiting := s.waiting
	s.mu.Unlock()

	for len(waiting) > 0 {
		var left []waitingDefinition
		for _, w := range waiting {
			if s.state.Level() < command.KnownLevel || !s.tryPublish(ctx, &w, losing) {
				left = append(left, w)
			}
		}

		waiting = left
		s.mu.Lock()
		s.waiting = left
		s.mu.Unlock()
		if retry.Sleep(ctx, waitingGap) != nil {
			return
		}
	}
}

// tryPublish reports whether a definition has ended its wait: it is published, or refused for good.
func (s *Service) tryPublish(ctx context.Context, w *waitingDefinition, losing LosingSites) bool {
	if current := s.replacedBy(*w); current != nil {
		var err error
		if w.sites, err = losing(current, w.bundle); err != nil || len(w.sites) > 0 {
			return false
		}
	}

	err := s.Publish(ctx, w.bundle, w.folder.Packages)
	if errors.Is(err, errLevel) || !errors.Is(err, ErrRefused) {
		return err == nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.loadErrors = slices.Concat(s.loadErrors, w.folder.errorLines(w.dir, err))
	return true
}

// WaitingNotice names the definitions that are not published yet, and what they wait for. It is empty if there are none.
func (s *Service) WaitingNotice() string {
	s.mu.Lock()
	waiting := s.waiting
	s.mu.Unlock()

	var names []string
	for _, w := range waiting {
		names = append(names, w.bundle.Definition.Name+" "+w.bundle.Definition.Version+sitesText(w.sites))
	}
	switch {
	case len(names) == 0:
		return ""
	case s.state.Level() < command.KnownLevel:
		return fmt.Sprintf("these job definitions need feature level %d, and will be published when the cluster "+
			"reaches it: %s; %v",
			command.KnownLevel, strings.Join(names, ", "), errLevel)
	}
	return "new versions of examples wait until every site that runs an old version reports that it can run the " +
		"new one: " + strings.Join(names, ", ") + "; see /help/operators/upgrade#new-versions-of-the-examples"
}

// sitesText returns the first names of some sites in brackets, or "".
func sitesText(sites []string) string {
	const most = 5
	if len(sites) == 0 {
		return ""
	}
	if len(sites) > most {
		sites = append(slices.Clone(sites[:most]), fmt.Sprintf("%d more", len(sites)-most))
	}
	return " (waits for " + strings.Join(sites, ", ") + ")"
}
