package request

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/route"
	"consort/coordinator/jobs"
	"consort/shared/userapi"
	"consort/shared/uws"
	typed "consort/shared/value"
)

// JobQueryParameters are the parameters of a list of jobs, in the JSON API and on the page.
var JobQueryParameters = []route.Parameter{
	route.Text("label", "the whole label; * matches any text"),
	route.Text("search", "search words; each must match the start of a word in the label, the code's name or an "+
		"input's file name"),
	route.Text("param", "NAME=VALUE: only jobs with this value").Repeatable(),
	route.Text("input", "name of an input, or its file name; * matches any text"),
	route.Text("definition", "NAME or NAME@VERSION; NAME can be the file of a script, such as fit.py"),
	route.Text("phase", "such as COMPLETED; default: all but ARCHIVED").Repeatable(),
	route.Text("site", "site of the newest attempt"),
	route.Text("owner", "name of a user, for operators"),
	route.Flag("shared", "list the jobs that others share with you, instead of your own"),
	route.Text("after", "created after this time, or this long ago, such as 2d"),
	route.Text("before", "created before this time, or this long ago"),
	route.Integer("limit", fmt.Sprintf("number of jobs per page, at most %d; default: 50", maxPageJobs)),
	route.Text("cursor", "the value of next from the previous page"),
}

// JobQueryNames are the names of JobQueryParameters.
var JobQueryNames = route.Names(JobQueryParameters)

// Limits of a list of jobs.
const (
	maxPageJobs         = 500
	maxParameterFilters = 20
)

// JobQuery reads the filters of a list of jobs. An empty value is no filter, because forms send all their fields.
func JobQuery(pairs Pairs) (q jobs.Query, err error) {
	if err := pairs.CheckNames(JobQueryNames...); err != nil {
		return q, err
	}
	for name, value := range pairs.All() {
		name = strings.ToLower(name)
		if _, _, err := pairs.Single(name); err != nil && name != "phase" && name != "param" {
			return q, err
		}
		if value == "" {
			continue
		}
		if err := setFilter(&q, name, value); err != nil {
			return q, httperror.BadRequest(err.Error())
		}
	}
	return q, nil
}

func setFilter(q *jobs.Query, name, value string) (err error) {
	switch name {
	case "label":
		q.Label = value
	case "search":
		q.Search = value
	case "input":
		q.Input = value
	case "definition":
		q.Definition, q.Version, _ = strings.Cut(value, "@")
		if strings.HasPrefix(value, "@") || strings.HasSuffix(value, "@") || q.Version == "draft" {
			err = errors.New("write NAME or NAME@VERSION; a draft's version looks like 1.0.0-draft1")
		}
	case "site":
		q.Site = value
	case "owner":
		q.Owner = value
	case "cursor":
		q.Cursor = value
	case "after":
		q.After, err = userapi.ParseTimeOrAge(value, time.Now())
	case "before":
		q.Before, err = userapi.ParseTimeOrAge(value, time.Now())
	case "param":
		parameter, wanted, ok := strings.Cut(value, "=")
		if !ok || parameter == "" || len(q.Parameters) == maxParameterFilters {
			return fmt.Errorf("param must have the form NAME=VALUE, and can be given at most %d times", maxParameterFilters)
		}
		q.Parameters = append(q.Parameters, userapi.Field{Name: parameter, Value: wanted})
	case "phase":
		if !uws.Phase(value).Valid() {
			return fmt.Errorf("unknown phase %.40q; phases are %v", value, uws.Phases)
		}
		q.Phases = append(q.Phases, value)
	case "shared":
		if q.Shared, err = typed.ParseBoolean(value); err != nil {
			return errors.New("shared must be true or false")
		}
	case "limit":
		if q.Limit, err = strconv.Atoi(value); err != nil || q.Limit < 1 || q.Limit > maxPageJobs {
			return fmt.Errorf("limit must be 1 to %d", maxPageJobs)
		}
	}
	return err
}
