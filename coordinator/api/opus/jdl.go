package opus

import (
	"encoding/json"
	"fmt"
	"maps"
	"mime"
	"slices"
	"sync"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	apiuws "consort/coordinator/api/uws"
	"consort/coordinator/auth"
	"consort/coordinator/definitions"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/opus"
	"consort/shared/uws"
)

// This file has the descriptions of the codes with a table [opus].

// getCodes answers with the codes that the caller may run.
func (h *Handlers) getCodes(c *fiber.Ctx) error {
	p := request.Principal(c)
	all, err := h.definitions.List(p)
	if err != nil {
		return err
	}
	details, dates := map[string]json.RawMessage{}, map[string]string{}
	for _, code := range all {
		d := code.Definition
		if d.Opus == nil || h.guard.Allow(p, auth.CreateJob, auth.Definition(d.Name)) != nil {
			continue
		}
		ref, err := h.Definition(d.Opus.Name)
		if err != nil {
			return err
		}
		if ref != d.Name { // a copy of the code that has this job list
			continue
		}
		if details[d.Opus.Name], err = h.describe(c, code); err != nil {
			return err
		}
		dates[d.Opus.Name] = state.Time(code.Record.PublishedUs).UTC().Format("2006-01-02T15:04:05")
	}
	return c.JSON(map[string]any{
		"jobnames": append([]string{}, slices.Sorted(maps.Keys(details))...), "details": details, "dates": dates,
	})
}

func (h *Handlers) getDescription(c *fiber.Ctx) error {
	code, err := h.readCode(c)
	if err != nil {
		return err
	}
	description, err := h.describe(c, code)
	if err != nil {
		return err
	}
	return c.JSON(description)
}

func (h *Handlers) getVOTable(c *fiber.Ctx) error {
	b, err := h.readBundle(c)
	if err != nil {
		return err
	}
	table, _, err := opus.Export(b)
	if err != nil {
		return err
	}
	c.Set(fiber.HeaderContentType, uws.ContentType)
	c.Set(fiber.HeaderContentDisposition,
		mime.FormatMediaType("attachment", map[string]string{"filename": b.Definition.Opus.Name + "_vot.xml"}))
	return c.Send(table)
}

func (h *Handlers) getScript(c *fiber.Ctx) error {
	b, err := h.readBundle(c)
	if err != nil {
		return err
	}
	script, err := opus.Script(b)
	if err != nil {
		return err
	}
	return apiuws.SendText(c, script)
}

// readCode returns the code in the path, if the caller may read it.
func (h *Handlers) readCode(c *fiber.Ctx) (*definitions.Published, error) {
	name, err := request.Param(c, "list")
	if err != nil {
		return nil, err
	}
	ref, err := h.Definition(name)
	if err != nil {
		return nil, err
	}
	code, err := h.definitions.Find(request.Principal(c), ref)
	if err == nil && code.Definition.Opus == nil {
		return nil, definitions.ErrNotFound
	}
	return code, err
}

func (h *Handlers) readBundle(c *fiber.Ctx) (*definition.Bundle, error) {
	code, err := h.readCode(c)
	if err != nil {
		return nil, err
	}
	return h.bundle(c, code)
}

func (h *Handlers) bundle(c *fiber.Ctx, code *definitions.Published) (*definition.Bundle, error) {
	files := h.definitions.Files(code.Record)
	if err := request.Meter(c).Take(definition.Memory(files)); err != nil {
		return nil, err
	}
	b, err := definition.FromSources(files)
	if err != nil {
		return nil, fmt.Errorf("read the files of %s: %w", code.Record.Name, err)
	}
	return b, nil
}

// descriptionCache has the description that was made last for each code.
type descriptionCache struct{ byName sync.Map }

type cachedDescription struct {
	digest string
	json   json.RawMessage
}

// describe returns the JSON from which the pages of portals make a form.
func (h *Handlers) describe(c *fiber.Ctx, code *definitions.Published) (json.RawMessage, error) {
	if v, ok := h.descriptions.byName.Load(code.Record.Name); ok && v.(cachedDescription).digest == code.Record.Digest {
		return v.(cachedDescription).json, nil
	}
	defer request.Meter(c).Scope()()
	b, err := h.bundle(c, code)
	if err != nil {
		return nil, err
	}
	d, err := opus.Describe(b)
	if err != nil {
		return nil, fmt.Errorf("describe %s: %w", code.Record.Name, err)
	}
	text, err := json.Marshal(descriptionObject(d))
	if err == nil {
		h.descriptions.byName.Store(code.Record.Name, cachedDescription{code.Record.Digest, text})
	}
	return text, err
}

func descriptionObject(d *opus.Description) map[string]any {
	object := map[string]any{}
	for name, value := range d.Attributes {
		object[name] = value
	}
	groups := map[string][]opus.Entry{"parameters": d.Parameters, "used": d.Used, "generated": d.Generated}
	for group, entries := range groups {
		byName, keys := map[string]any{}, []string{}
		for _, e := range entries {
			byName[e.Name], keys = e.Attributes, append(keys, e.Name)
		}
		object[group], object[group+"_keys"] = byName, keys
	}

	about, keys := map[string]string{}, []string{}
	for _, c := range controls {
		if c.about != "" {
			about[c.name], keys = c.about, append(keys, c.name)
		}
	}
	object["control_parameters"], object["control_parameters_keys"] = about, keys
	return object
}
