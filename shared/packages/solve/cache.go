package solve

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"consort/shared/ids"
	"consort/shared/packages"
	"consort/shared/packages/wanted"
)

// Path returns the file of a package after Fetch.
func (p *Project) Path(pkg packages.Package) string {
	return cmp.Or(p.paths[pkg.SHA256], filepath.Join(p.Cache, "packages", pkg.SHA256))
}

// has reports whether a file is here. It reads each file once, so a damaged one is fetched again.
func (p *Project) has(sha string) bool {
	if p.paths[sha] == "" && ids.ValidSHA256(sha) {
		path := p.Path(packages.Package{SHA256: sha})
		if sum, _, err := hashFile(path); err == nil && sum == sha {
			p.paths[sha] = path
		}
	}
	return p.paths[sha] != ""
}

func hashFile(path string) (sha string, size int64, err error) {
	f, err := os.Open(path)
	if err != nil {
		return "", 0, err
	}
	defer f.Close()
	h := sha256.New()
	size, err = io.Copy(h, f)
	return hex.EncodeToString(h.Sum(nil)), size, err
}

func copyFile(to, from string) error {
	f, err := os.Open(from)
	if err != nil {
		return err
	}
	defer f.Close()
	return writeFile(to, f)
}

func writeFile(path string, r io.Reader) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, r)
	return errors.Join(err, f.Close())
}

// Keep puts the content of a package into the cache. It checks the SHA-256, or sets it if there is none.
func (p *Project) Keep(pkg *packages.Package, content io.Reader) error {
	dir, err := p.scratch()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	path, h := filepath.Join(dir, "package"), sha256.New()
	if err := writeFile(path, io.TeeReader(content, h)); err != nil {
		return fmt.Errorf("copy %s: %w", pkg.File, err)
	}
	sum := hex.EncodeToString(h.Sum(nil))
	if pkg.SHA256 = cmp.Or(pkg.SHA256, sum); pkg.SHA256 != sum {
		return fmt.Errorf("the package file %s has the SHA-256 %s, not %s as expected", pkg.File, sum, pkg.SHA256)
	}
	kept := filepath.Join(p.Cache, "packages", sum)
	if err := os.Rename(path, kept); err != nil {
		return err
	}
	p.paths[sum] = kept
	return nil
}

func (p *Project) keepFile(pkg *packages.Package, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return p.Keep(pkg, f)
}

// downloader returns a silent project for one download, which can run next to others.
func (p *Project) downloader() *Project {
	return &Project{Cache: p.Cache, Note: func(string) {}, list: new(wanted.List), paths: map[string]string{}}
}

// download brings a file into the cache, unless it is there.
func (p *Project) download(ctx context.Context, c *choice) error {
	if p.has(c.SHA256) {
		return nil
	}
	if strings.HasPrefix(c.url, "file:") {
		return p.keepFile(&c.Package, wanted.LocalPath(c.url))
	}
	if time.Since(p.lastDownloadNote) > 10*time.Second {
		p.progressf("Downloading packages from %s.", hostOf(c.url))
		p.lastDownloadNote = time.Now()
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.url, nil)
	if err != nil {
		return fmt.Errorf("download %s: its URL is not valid", c.File)
	}
	req.Header.Set("Accept-Encoding", "identity")
	req.URL.User = cmp.Or(req.URL.User, p.loginFor(req.URL))
	resp, err := http.DefaultClient.Do(req)
	if failure, is := errors.AsType[*url.Error](err); is { // its text has the URL, which may have a token
		return fmt.Errorf("download %s from %s: %w", c.File, req.URL.Host, failure.Err)
	} else if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("download %s: %s returned %s; if it needs a login, add the login to ~/.netrc",
			c.File, req.URL.Host, resp.Status)
	}
	return p.Keep(&c.Package, resp.Body)
}

func fileURL(path string) string {
	return (&url.URL{Scheme: "file", Path: "/" + strings.TrimPrefix(filepath.ToSlash(path), "/")}).String()
}

// fileName returns the last part of a URL or path.
func fileName(address string) string {
	if u, err := url.Parse(address); err == nil {
		address = u.Path
	}
	return path.Base(address)
}

func (p *Project) chooseCache() error {
	dir, err := os.UserCacheDir()
	if p.Cache == "" && err != nil {
		return fmt.Errorf("find a directory for packages: %w", err)
	}
	p.Cache = cmp.Or(p.Cache, filepath.Join(dir, "consort"))
	return nil
}
