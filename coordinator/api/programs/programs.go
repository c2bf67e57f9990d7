// Package programs has the page "Get the programs", and the downloads of consort and consort-agent. They need no login,
// because users and sites get one with these programs. Package downloads finds the files, and package wheel serves the
// Python client.
package programs

import (
	"cmp"
	"embed"
	"errors"
	"fmt"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/downloads"
	"consort/shared/python"
	"consort/shared/shellword"
	"consort/shared/userapi"
)

//go:embed templates
var templates embed.FS

// offer is a program, and the path below which it is offered.
type offer struct{ name, path string }

var (
	client = offer{downloads.ClientName, userapi.ClientPath}
	agent  = offer{downloads.AgentName, userapi.AgentPath}
)

const (
	scriptName   = "install.sh"
	licencesPath = "/programs/licences"
)

// Handlers answers the requests.
type Handlers struct {
	finder  *downloads.Finder
	version string
	pages   *page.Templates
}

// New returns the handlers of a coordinator with this version. It fails if a template has an error.
func New(finder *downloads.Finder, version string) (*Handlers, error) {
	pages, err := page.Parse(templates)
	return &Handlers{finder: finder, version: version, pages: pages}, err
}

// AddRoutes adds the routes.
func (h *Handlers) AddRoutes(r fiber.Router) {
	r.Get("/programs", h.getPage)
	r.Get(licencesPath, h.getLicences)
	for _, o := range []offer{client, agent} {
		r.Get(o.path+scriptName, func(c *fiber.Ctx) error { return h.getInstallScript(c, o) })
		r.Get(o.path+":platform", func(c *fiber.Ctx) error { return h.getProgram(c, o) })
	}
}

// programsPage is the page "Get the programs".
type programsPage struct {
	Root, Version string
	Client, Agent section
	Python, Login line
	LicencesURL   string // empty without a package
}

// section is about one program.
type section struct {
	Lines   []line
	Files   []file
	Problem string // why there are no files
}

// line is a command to paste.
type line struct{ ID, Label, Text string }

// file is a program for one platform.
type file struct{ System, Name, URL, Size, SHA256 string }

// systems are the names of platforms for people.
var systems = map[string]string{
	"darwin-arm64":  "macOS, Apple silicon",
	"darwin-amd64":  "macOS, Intel",
	"linux-amd64":   "Linux, x86-64",
	"linux-arm64":   "Linux, Arm",
	"windows-amd64": "Windows, x86-64",
}

func (h *Handlers) getPage(c *fiber.Ctx) error {
	wheel, err := python.Built()
	if err != nil {
		return err
	}
	base := request.Base(c)
	p := programsPage{
		Root:    page.Root(c),
		Version: h.version,
		Python:  line{"python", "In a terminal, or with % before it in a notebook", wheel.InstallCommand(base)},
		Login:   line{"login", "Then log in", "consort login " + shellword.Quote(base)},
	}
	if _, err := h.finder.Licences(); err == nil {
		p.LicencesURL = p.Root + licencesPath
	}

	if p.Client, err = h.section(c, client); err != nil {
		return err
	}
	if p.Agent, err = h.section(c, agent); err != nil {
		return err
	}
	return h.pages.Send(c, "programs", page.Page{Title: "Get the programs", Section: "programs", Content: p})
}

func (h *Handlers) section(c *fiber.Ctx, o offer) (section, error) {
	programs, err := h.finder.Find(request.Context(c), o.name)
	if errors.Is(err, downloads.ErrNone) {
		return section{Problem: err.Error()}, nil
	}
	if err != nil {
		return section{}, err
	}

	url := request.Base(c) + o.path
	script := line{o.name, "On Linux", "curl -fsS " + shellword.Quote(url+scriptName) + " | sh"}
	var s section
	for _, p := range programs {
		name := downloads.FileName(o.name, p.Platform)
		s.Files = append(s.Files, file{
			System: cmp.Or(systems[p.Platform], p.Platform),
			Name:   name,
			URL:    page.Root(c) + o.path + p.Platform,
			Size:   page.Bytes(p.Size),
			SHA256: p.SHA256,
		})
		if p.Uname() == "" {
			s.Lines = append(s.Lines, line{p.Platform, "On Windows, in PowerShell", powerShellLine(url+p.Platform, name, p.SHA256)})
		} else if strings.HasPrefix(p.Platform, "darwin-") {
			script.Label = "On macOS and Linux"
		}
	}
	s.Lines = append([]line{script}, s.Lines...)
	return s, nil
}

// powerShellLine returns a line that installs a program if its checksum is right. Windows has the folder WindowsApps in
// the PATH of each user. curl.exe is a part of Windows, and much faster than Invoke-WebRequest.
func powerShellLine(url, name, sum string) string {
	return fmt.Sprintf(`$new = "$env:TEMP\%[2]s"; curl.exe -fsS -o $new '%[1]s'; `+
		`if ((Get-FileHash $new).Hash -eq '%[3]s') { Move-Item -Force $new "$env:LOCALAPPDATA\Microsoft\WindowsApps" } `+
		`else { throw 'The download failed, or has a wrong checksum.' }`, strings.ReplaceAll(url, "'", "''"), name, sum)
}
