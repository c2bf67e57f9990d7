package allow

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"

	"consort/agent"
	"consort/agent/client"
	"consort/agent/policy"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

// Fetch fetches a definition from the coordinators. ref is a name, for the newest version, or NAME@VERSION. The digest
// of the bundle is computed from the files, so the coordinators cannot show one code and send another one later. The
// files are in spool.
func Fetch(ctx context.Context, site agent.Config, ref string, spool *definition.Spool) (*definition.Bundle, error) {
	var files map[string]definition.File
	err := call(site, func(c *client.Client) (err error) {
		files, err = fetchFiles(ctx, c, ref, spool)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("fetch the definition %s: %w", ref, err)
	}
	return check(ref, files)
}

// FetchAllowed fetches the newest version of a code that the policy allows, with its rule. ref names any version of
// the code. It returns nil if the policy allows none, apart from the one with the digest except.
func FetchAllowed(
	ctx context.Context, site agent.Config, ref, except string, spool *definition.Spool,
) (*definition.Bundle, *policy.Rule, error) {
	var versions []siteapi.DefinitionVersion
	err := call(site, func(c *client.Client) error {
		answer, err := c.Definition(ctx, ref)
		if err == nil {
			versions = answer.Versions
		}
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	name, _, _ := strings.Cut(ref, "@")
	ruleFor := site.Rules()
	for _, v := range versions {
		rule := ruleFor(name, v.Version, v.Digest)
		if rule == nil || v.Digest == except {
			continue
		}
		bundle, err := Fetch(ctx, site, name+"@"+v.Version, spool)
		if err == nil && bundle.Digest != v.Digest {
			return nil, nil, fmt.Errorf("the files that the coordinators sent for %s %s differ from the files "+
				"that the policy allows for that version", name, v.Version)
		}
		return bundle, rule, err
	}
	return nil, nil, nil
}

// call asks each of the coordinators until one answers.
func call(site agent.Config, ask func(*client.Client) error) error {
	key, err := site.LoadKey()
	if err != nil {
		return err
	}
	conf, err := site.ClientConfig(key)
	if err != nil {
		return err
	}
	c, err := client.New(conf)
	if err != nil {
		return err
	}
	defer c.Close()

	for range site.Servers { // each failed call selects the next server
		if err = ask(c); err == nil || client.IsFinal(err) {
			break
		}
	}
	return err
}

func fetchFiles(
	ctx context.Context, c *client.Client, ref string, spool *definition.Spool,
) (map[string]definition.File, error) {
	answer, err := c.Definition(ctx, ref)
	if err != nil {
		return nil, err
	}
	files, left := map[string]definition.File{}, int64(definition.MaxTotalSize+config.MaxFile)
	for _, f := range answer.List[:min(len(answer.List), definition.MaxFiles+1)] {
		r, w := io.Pipe()
		var fetching sync.WaitGroup
		fetching.Go(func() { w.CloseWithError(c.DefinitionFile(ctx, answer.Name+"@"+answer.Version, f.SHA256, w)) })
		file, err := spool.Add(f.Path, r, min(left, definition.SizeLimit(f.Path)))
		r.Close()
		fetching.Wait()
		if err != nil {
			return nil, err
		}
		if file.SHA256 != f.SHA256 {
			return nil, fmt.Errorf("the file %.200q arrived incomplete or damaged", f.Path)
		}
		files[f.Path], left = file, left-file.Size
	}
	return files, nil
}

// check reads the files, and refuses a definition with another name or version than the requested ones.
func check(ref string, files map[string]definition.File) (*definition.Bundle, error) {
	bundle, err := definition.FromSources(files)
	if err != nil {
		return nil, fmt.Errorf("this program cannot read the definition %s: %w", ref, err)
	}
	d := bundle.Definition
	wanted, _ := ids.SplitDraft(strings.TrimSuffix(ref, "@"+ids.NewestDraft))
	if wanted != d.Name && wanted != d.Name+"@"+d.Version {
		return nil, fmt.Errorf("the coordinators sent %s@%s instead of %s", d.Name, d.Version, ref)
	}
	return bundle, nil
}
