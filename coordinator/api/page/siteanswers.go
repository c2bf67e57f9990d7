package page

import (
	"fmt"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/jobs"
	"consort/coordinator/scheduler"
	"consort/coordinator/shape"
)

// SiteAnswers are what the sites answer to a job, for the template "site-answers".
type SiteAnswers struct {
	Accepting, Refusing SiteList
	Advice              []string
}

// SiteList is a list of sites. It names at most scheduler.MaxShown of them.
type SiteList struct {
	Sites []SiteAnswer
	Count int // of all
}

// SiteAnswer is what one site answers to a job.
type SiteAnswer struct {
	Site, Text string
	Wait       string // how long such jobs usually wait there; "" if it is not known
}

// NewSiteAnswers returns for p what the sites answer to a job, which need not exist yet.
func NewSiteAnswers(s *scheduler.Scheduler, all *jobs.Service, p auth.Principal, j *jobs.Job) *SiteAnswers {
	summary := s.Summary(p, j)
	waits := all.UsualWaits(j.Job.Definition, shape.Resources(j.Spec.Resources))
	found := &SiteAnswers{Advice: summary.Advice}
	found.Accepting.Count, found.Refusing.Count = summary.Accepting, summary.Refusing
	for i := range summary.Answers {
		a := &summary.Answers[i]
		list := &found.Accepting
		if a.Refusal != nil {
			list = &found.Refusing
		}
		list.Sites = append(list.Sites, SiteAnswer{a.Site, Sentence(a.Text()), waitText(waits, a)})
	}
	return found
}

func waitText(waits map[string]jobs.UsualWait, a *scheduler.Answer) string {
	w, known := waits[a.Site]
	if !known || a.Refusal != nil {
		return ""
	}
	half, most := UsualTime(&w.Median), UsualTime(&w.Most)
	if half == most {
		return half
	}
	return half + ", and 9 of 10 jobs at most " + most
}

// Names returns the names of the sites.
func (l SiteList) Names() string {
	var names []string
	for _, s := range l.Sites {
		names = append(names, s.Site)
	}
	text := strings.Join(names, ", ")
	if l.More() > 0 {
		text += fmt.Sprintf(" and %d more", l.More())
	}
	return text
}

// More returns how many sites the list does not name.
func (l SiteList) More() int { return l.Count - len(l.Sites) }
