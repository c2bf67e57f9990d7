package page

import (
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"fmt"
	"io/fs"
	"mime"
	"path"
	"strings"
	"sync"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
)

// "make generate" builds app.js from the folder script, and embed.min.js from the folder embed.
//
//go:embed static
var staticFiles embed.FS

// asset is a file of all pages: a script, a style sheet or a picture.
type asset struct {
	path        string // /static/<hash>/<name>
	contentType string
	plain, gzip []byte
}

// assets has the files by name. They are compressed when the first page is made, not at the start of every command.
var assets = sync.OnceValue(readAssets)

func readAssets() map[string]*asset {
	found := map[string]*asset{}
	names, _ := fs.Glob(staticFiles, "static/*") // fails only for malformed patterns
	for _, file := range names {
		data, err := staticFiles.ReadFile(file)
		if err != nil {
			panic(err) // an embedded file can always be read
		}
		name, sum := path.Base(file), sha256.Sum256(data)
		found[name] = &asset{
			path:        fmt.Sprintf("/static/%s/%s", hex.EncodeToString(sum[:6]), name),
			contentType: mime.TypeByExtension(path.Ext(name)),
			plain:       data,
			gzip:        compress(data),
		}
	}
	return found
}

// assetPath returns the address of an asset. It contains a hash of the file, so browsers can keep the file for ever.
func assetPath(name string) (string, error) {
	a := assets()[name]
	if a == nil {
		return "", fmt.Errorf("there is no asset %q", name)
	}
	return a.path, nil
}

// SendAsset answers with a file at /static. A page that was made by another version of the program gets the file of
// this version.
func SendAsset(c *fiber.Ctx) error {
	a := assets()[strings.Clone(c.Params("name"))]
	if a == nil {
		return httperror.NotFound("unknown address")
	}
	if c.Path() == a.path {
		c.Set(fiber.HeaderCacheControl, "public, max-age=31536000, immutable")
	}
	return a.send(c)
}

// SendEmbedScript answers with the script for the pages of portals. Its address is the same in all versions, so
// browsers keep it only for a short time.
func SendEmbedScript(c *fiber.Ctx) error {
	c.Set(fiber.HeaderCacheControl, "public, max-age=300")
	return assets()["embed.min.js"].send(c)
}

func (a *asset) send(c *fiber.Ctx) error {
	c.Set(fiber.HeaderContentType, a.contentType)
	c.Vary(fiber.HeaderAcceptEncoding)
	if acceptsGzip(c) {
		c.Set(fiber.HeaderContentEncoding, "gzip")
		return c.Send(a.gzip)
	}
	return c.Send(a.plain)
}
