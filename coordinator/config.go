package coordinator

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"consort/coordinator/api"
	"consort/coordinator/attempts"
	"consort/coordinator/auth"
	"consort/coordinator/content"
	"consort/coordinator/definitions"
	"consort/coordinator/notify"
	"consort/coordinator/openid"
	"consort/coordinator/peer"
	"consort/shared/config"
)

// Config is the configuration of a coordinator. The zero value of a field is its default, unless it is required.
type Config struct {
	Dir string // data folder; required
	// Addresses to listen on, host:port; port 0 takes any free one. HTTP and SFTP are required;
	// without Metrics there is no metrics listener.
	HTTP, SFTP, Metrics string
	Cluster             ClusterConfig
	Files               FilesConfig
	// Join is the token of an invitation. It is ignored if the data folder belongs to that cluster.
	Join string
	// PublicURL is the base of absolute links if there is a proxy. Default: the address that the client used.
	PublicURL string
	// OpusURL is the address that a proxy maps to /opus, and the base of all links there. Default: /opus below PublicURL.
	OpusURL string
	// Proxies are the proxies whose header X-Forwarded-For has the address of the client.
	Proxies config.Networks
	// PublicSFTP is the host:port that agents push to. Default: the address of the SFTP listener.
	PublicSFTP string
	// SFTPConnections is how many SFTP connections are served at a time. Default: 256.
	SFTPConnections uint16
	// TLSCert and TLSKey are PEM files for HTTPS. Renewed files are loaded without a restart. Without them the listener
	// is plain HTTP, for a proxy or for loopback.
	TLSCert, TLSKey string
	// Authority is the IRI with which provenance identifiers begin, fixed when the cluster is made.
	// Default: https://<cluster-id>.consort.invalid.
	Authority string
	// Definitions are folders of job definitions to publish at the start.
	Definitions []definitions.Folder
	Auth        auth.Config
	// OpenID has the providers at which users can log in. Default: none.
	OpenID []openid.Config
	// Origins are those of the portals whose pages may call the APIs, as browsers send them. Default: none.
	Origins []string
	Web     WebConfig
	// LocalOnly refuses anonymous requests unless they were sent to localhost without a proxy (consort dev).
	LocalOnly bool
	// Owner makes guests of all anonymous callers but one person (consort dev). It may be nil.
	Owner *api.Owner
	// PrivateLogins lets browsers at localhost log in under a host name of their own (consort dev).
	PrivateLogins bool
	// Mail is the server that sends notices. Default: owners of jobs get no mails.
	Mail     *notify.Mail
	Webhooks notify.Webhooks
	Version  string
	Logger   *slog.Logger // required

	// WallClock is the machine's clock, Listen opens ports, Dial connects to other nodes. Tests set them.
	WallClock func() time.Time
	Listen    func(network, address string) (net.Listener, error)
	Dial      peer.Dialer
	// The other fields are for tests. Their defaults are in the packages that use them.
	NoMerges      bool // see state.Config
	SegmentBytes  int  // see replica.Config
	SpaceLimits   content.SpaceLimits
	OfflineAfter  time.Duration // silence after which a site counts as offline; default 90 s
	SilenceLimits attempts.SilenceLimits
	ConfirmWithin time.Duration
	Overrun       time.Duration
	FileGrace     time.Duration
	ReportTime    time.Duration
	// UnlimitedAnonymous leaves anonymous callers without a limit.
	UnlimitedAnonymous bool
	AgentProgram       string // path of consort-agent; default: next to the executable
}

// File is coordinator.toml.
type File struct {
	Data        string          `toml:"data"`        // data folder
	HTTP        string          `toml:"http"`        // address to listen on
	SFTP        string          `toml:"sftp"`        // address to listen on
	Metrics     string          `toml:"metrics"`     // address to listen on; empty: none
	PublicURL   string          `toml:"public_url"`  // base of links, behind a proxy
	OpusURL     string          `toml:"opus_url"`    // old address of OPUS, which a proxy maps to /opus
	Proxies     config.Networks `toml:"proxies"`     // addresses of proxies
	PublicSFTP  string          `toml:"public_sftp"` // where agents push to
	TLSCert     string          `toml:"tls_cert"`    // PEM file: serve HTTPS
	TLSKey      string          `toml:"tls_key"`     // PEM file
	Authority   string          `toml:"authority"`   // IRI of provenance identifiers, fixed at the first start
	Definitions []string        `toml:"definitions"` // folders of job definitions
	Examples    bool            `toml:"examples"`    // publish the examples too
	Anonymous   bool            `toml:"anonymous"`   // serve callers without credentials
	Origins     []string        `toml:"origins"`     // of pages that may call the APIs
	Web         WebConfig       `toml:"web"`
	Tokens      []FileToken     `toml:"token"`
	Cluster     ClusterConfig   `toml:"cluster"`
	Files       FilesConfig     `toml:"files"`
	OpenID      *FileOpenID     `toml:"openid"`

	OpenIDProviders map[string]FileOpenID `toml:"openid_providers"` // further ones, by name

	Mail            *FileMail       `toml:"mail"`             // server that sends notices to the owners of jobs
	WebhookNetworks config.Networks `toml:"webhook_networks"` // not public, but webhooks may be sent there

	Warnings []string `toml:"-"` // about mistakes in the file that do not stop a coordinator

	SFTPConnections uint16 `toml:"sftp_connections"`
}

// FileToken is one [[token]] of coordinator.toml. Only the token's hash is kept there.
type FileToken struct {
	Name     string `toml:"name"`
	SHA256   string `toml:"sha256"`
	Operator bool   `toml:"operator"`
}

// LoadFile reads coordinator.toml. Its errors have file, line and key.
func LoadFile(path string) (*File, error) {
	f := &File{HTTP: "127.0.0.1:8080", SFTP: "127.0.0.1:2222"}
	ignored, err := config.SplitIgnored(config.Load(path, f))
	if err != nil {
		return nil, err
	}
	if f.Data == "" {
		return nil, fmt.Errorf(`%s: the key "data" is missing: set it to the data directory`, path)
	}
	paths := f.resolvePaths(path)
	if err := locate(path, config.List(paths.Err())); err != nil {
		return nil, err
	}
	f.Warnings = append(ignored.Warnings(), paths.Warnings...)
	if err := f.checkMail(path); err != nil {
		return nil, err
	}
	if err := f.Files.check(path); err != nil {
		return nil, err
	}
	if err := f.checkOpenID(path); err != nil {
		return nil, err
	}
	if err := locate(path, append(f.checkOrigins(path), f.Web.load(path)...)); err != nil {
		return nil, err
	}
	return f, f.checkTokens(path)
}

// resolvePaths resolves all paths in the file at path.
func (f *File) resolvePaths(path string) *config.Paths {
	p := &config.Paths{File: path, Dir: filepath.Dir(path)}
	p.Resolve("data", &f.Data)
	p.Resolve("tls_cert", &f.TLSCert)
	p.Resolve("tls_key", &f.TLSKey)
	p.Resolve("web.logo", &f.Web.Logo)
	for i := range f.Definitions {
		p.Resolve(fmt.Sprintf("definitions[%d]", i), &f.Definitions[i])
	}
	if f.Mail != nil {
		p.Resolve("mail.password_file", &f.Mail.PasswordFile)
	}
	if f.OpenID != nil {
		p.Resolve("openid.client_secret_file", &f.OpenID.ClientSecretFile)
	}
	for name, provider := range f.OpenIDProviders {
		p.Resolve("openid_providers."+name+".client_secret_file", &provider.ClientSecretFile)
		f.OpenIDProviders[name] = provider
	}
	if f.Files.S3 != nil {
		p.Resolve("files.s3.secret_key_file", &f.Files.S3.SecretKeyFile)
		p.Resolve("files.s3.ca_file", &f.Files.S3.CAFile)
	}
	return p
}

// checkTokens checks the values of tokens. Its errors name the line.
func (f *File) checkTokens(path string) error {
	var errs config.Errors
	operators := map[string]bool{}
	for i, t := range f.AuthConfig().Tokens {
		key, problem := t.Check()
		if isOperator, known := operators[t.Name]; problem == "" && known && isOperator != t.Operator {
			key, problem = "name", `rights belong to the user, not to a token: set the key "operator" in all `+
				"tokens of "+t.Name+", or in none"
		}
		operators[t.Name] = t.Operator
		if problem != "" {
			errs = append(errs, &config.Error{File: path, Key: fmt.Sprintf("token[%d].%s", i, key), Problem: problem})
		}
	}
	return locate(path, errs)
}

// locate adds line and column to errors in a file.
func locate(path string, errs config.Errors) error {
	if len(errs) == 0 {
		return nil
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	where, err := config.Locate(text)
	if err != nil {
		return err
	}
	for _, e := range errs {
		e.Line, e.Column = where.Find(e.Key)
	}
	return errs.Err()
}

// AuthConfig returns the users and rights in the file.
func (f *File) AuthConfig() auth.Config {
	c := auth.Config{Anonymous: f.Anonymous}
	for _, t := range f.Tokens {
		c.Tokens = append(c.Tokens, auth.Token{Name: t.Name, SHA256: t.SHA256, Operator: t.Operator})
	}
	return c
}

// validate checks the configuration and sets defaults. Its errors name the key in coordinator.toml.
func (c *Config) validate() error {
	if c.Dir == "" || c.Logger == nil {
		return errors.New("coordinator: Dir and Logger are required")
	}
	if err := c.checkAddresses(); err != nil {
		return err
	}
	if (c.TLSCert == "") != (c.TLSKey == "") {
		return errors.New("tls_cert and tls_key: set both or none")
	}
	if err := c.checkURLs(); err != nil {
		return err
	}

	c.PublicURL = strings.TrimSuffix(c.PublicURL, "/")
	c.OpusURL = strings.TrimRight(c.OpusURL, "/")
	c.Authority = strings.TrimSuffix(c.Authority, "/")
	if c.WallClock == nil {
		c.WallClock = time.Now
	}
	if c.OfflineAfter == 0 {
		c.OfflineAfter = 90 * time.Second
	}
	if c.Listen == nil {
		c.Listen = net.Listen
	}
	if c.Dial == nil {
		c.Dial = peer.DialTCP
	}
	return c.checkCluster()
}

func (c *Config) checkAddresses() error {
	type keyed struct{ key, address string }
	all := []keyed{
		{"http", c.HTTP}, {"sftp", c.SFTP}, {"metrics", c.Metrics},
		{"cluster.peer", c.Cluster.Peer}, {"cluster.advertise", c.Cluster.Advertise},
	}
	for _, node := range c.Cluster.Nodes {
		all = append(all, keyed{"cluster.nodes", node})
	}
	for _, a := range all {
		if a.address == "" && a.key != "http" && a.key != "sftp" {
			continue
		}
		_, port, err := net.SplitHostPort(a.address)
		if err != nil {
			return fmt.Errorf("%s: %q is not an address of the form host:port", a.key, a.address)
		}
		if _, err := net.LookupPort("tcp", port); err != nil {
			return fmt.Errorf("%s: %q: a port is a number from 0 to 65535", a.key, a.address)
		}
	}
	return nil
}

func (c *Config) checkURLs() error {
	for _, u := range []struct{ key, value string }{
		{"public_url", c.PublicURL}, {"authority", c.Authority}, {"cluster.url", c.Cluster.URL}, {"opus_url", c.OpusURL},
	} {
		if u.value == "" {
			continue
		}
		parsed, err := url.Parse(u.value)
		if err != nil || parsed.Host == "" || (parsed.Scheme != "http" && parsed.Scheme != "https") ||
			parsed.RawQuery != "" || parsed.Fragment != "" {
			return fmt.Errorf("%s: %q is not an http or https URL without query", u.key, u.value)
		}
	}
	return nil
}
