package sweeppage

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/page"
	"consort/coordinator/auth"
	"consort/coordinator/sweeps"
	"consort/shared/uws"
)

// The fields of a retry, besides those of parameters, resources and settings. Their dot is in no name of a parameter.
const (
	whereField     = "rows.where"
	waitingField   = "rows.waiting"
	avoidField     = "rows.avoid"    // a site to avoid, besides those that the rows avoid already
	withoutPrefix  = "rows.without." // and the name of a value that is left out
	versionField   = "form.version"
	retractedField = "form.retracted"
	parallelField  = "form.parallel"
	failuresField  = "form.failures"
)

// retryOffer is what the user of a page can retry rows with.
type retryOffer struct {
	versions []sweeps.RetryVersion
	whyNot   string // if there is none, although the user may change the sweep
}

func (v *sweepView) retryOffer() (retryOffer, error) {
	if !v.may(auth.ChangeJob) {
		return retryOffer{}, nil
	}
	versions, whyNot, err := v.Sweeps.RetryVersions(v.Sheet)
	return retryOffer{versions, page.Sentence(whyNot)}, err
}

// find returns nil if a version is not offered.
func (o retryOffer) find(version string) *sweeps.RetryVersion {
	i := slices.IndexFunc(o.versions, func(other sweeps.RetryVersion) bool { return other.Version == version })
	if i < 0 {
		return nil
	}
	return &o.versions[i]
}

// retryURL returns the address of the page that retries the failed rows which meet some conditions.
func (v *sweepView) retryURL(version string, where ...string) string {
	query := url.Values{"where": where}
	if version != "" {
		query.Set("version", version)
	}
	return strings.TrimSuffix(v.below("retry")+"?"+query.Encode(), "?")
}

// retrying is a retry of some rows.
type retrying struct {
	*sweepView
	retryOffer
	failed  []int // that meet the conditions
	waiting []int // of the whole sweep
}

func (v *sweepView) newRetrying(offer retryOffer, where []string) (*retrying, error) {
	rows, err := v.Select(where)
	if err != nil {
		return nil, err
	}
	r := &retrying{sweepView: v, retryOffer: offer}
	r.failed = slices.DeleteFunc(rows, func(row int) bool { return !v.Row(row).HasFailed() })
	for row := range v.Len() {
		if v.Row(row).Phase == uws.Queued {
			r.waiting = append(r.waiting, row)
		}
	}
	return r, nil
}

const noFailedRows = "none of these rows has failed now; they may have been retried meanwhile"

// retryPage has the fields of all versions that can be chosen, so that one form does for each of them.
type retryPage struct {
	Title, Progress, Action, Back string
	WhyNot                        string
	Where                         []string
	Failed, Waiting               string // such as "2 rows"; "" if there is none
	ChangesWaiting, HasInputs     bool
	Values, Settings, Limits      []retryField
	Dropped                       []dropped
}

// dropped is a fixed value that some versions do not know.
type dropped struct {
	Field, Title, Versions string
	Chosen                 bool
}

func (v *sweepView) sendRetry(c *fiber.Ctx) error {
	offer, err := v.retryOffer()
	if err != nil {
		return err
	}
	where := v.options["where"]
	r, err := v.newRetrying(offer, where)
	if err != nil {
		return err
	}

	p := &retryPage{
		Title: "Retry " + v.Record.Name, Progress: page.SweepProgress(v.Record), Action: v.below("retry"), Back: v.home(),
		WhyNot: offer.whyNot, Where: where,
	}
	if p.WhyNot == "" && len(r.failed) == 0 && (where != nil || len(r.waiting) == 0) {
		p.WhyNot = page.Sentence(noFailedRows)
	}
	if p.WhyNot == "" {
		r.addForm(p)
	}
	return v.pages.Send(c, "retry", page.Page{Title: p.Title, Section: "jobs", Content: p})
}

func (r *retrying) addForm(p *retryPage) {
	if len(r.failed) > 0 {
		p.Failed = page.Count(len(r.failed), "row")
	} else {
		p.Title = "Change " + r.Record.Name
	}
	if len(r.waiting) > 0 {
		p.Waiting = page.Count(len(r.waiting), "waiting row")
	}
	p.ChangesWaiting = r.Record.HasStopped() || len(r.failed) == 0
	p.HasInputs = len(r.Definition.Inputs) > 0 || r.Definition.IsPrivate()

	chosen := cmp.Or(r.find(r.options.Get("version")), r.find(r.Definition.Version), &r.versions[0])
	if !r.Definition.IsPrivate() {
		p.Values = []retryField{r.versionField(chosen)}
	}
	p.Values = append(p.Values, r.parameterFields()...)
	p.Settings = slices.Concat(r.resourceFields(chosen), r.settingFields(chosen))
	p.Limits, p.Dropped = r.limitFields(), r.dropped(chosen)
}

func (r *retrying) dropped(chosen *sweeps.RetryVersion) (all []dropped) {
	var names []string
	versions := map[string][]string{}
	for _, version := range r.versions {
		for _, name := range version.Dropped {
			if versions[name] == nil {
				names = append(names, name)
			}
			versions[name] = append(versions[name], version.Version)
		}
	}
	for _, name := range names {
		all = append(all, dropped{
			Field: withoutPrefix + name, Title: page.FieldLabel(r.Definition, name), Versions: strings.Join(versions[name], ", "),
			Chosen: slices.Contains(chosen.Dropped, name),
		})
	}
	return all
}
