package s3

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"consort/coordinator/filestore"
	"consort/shared/usertext"
)

// Bucket is [files.s3] of coordinator.toml.
type Bucket struct {
	URL           string `toml:"url"`             // of the server, without the bucket
	Name          string `toml:"bucket"`          // it must exist
	Region        string `toml:"region"`          // default: us-east-1
	AccessKey     string `toml:"access_key"`      // name of the key
	SecretKeyFile string `toml:"secret_key_file"` // has the secret of the key
	CAFile        string `toml:"ca_file"`         // PEM; default: the authorities of the system
}

// Check returns the first wrong key and its problem, or "".
func (b *Bucket) Check() (key, problem string) {
	u, err := url.Parse(b.URL)
	switch {
	case err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" ||
		strings.TrimSuffix(b.URL, "/") != u.Scheme+"://"+u.Host:
		return "url", "must be the server's URL without a path, such as https://s3.example.org"
	case s3utils.CheckValidBucketName(b.Name) != nil:
		return "bucket", "must be the name of a bucket"
	case b.AccessKey == "":
		return "access_key", "is missing"
	case b.SecretKeyFile == "":
		return "secret_key_file", "is missing"
	}
	return "", ""
}

// stallTimeout is long, because some servers are silent while they join the parts of a large file.
const stallTimeout = 5 * time.Minute

func (b *Bucket) connect() (*minio.Client, *http.Transport, error) {
	secret, err := os.ReadFile(b.SecretKeyFile)
	if err != nil {
		return nil, nil, fmt.Errorf("secret_key_file: %w", err)
	}
	transport, err := b.transport()
	if err != nil {
		return nil, nil, err
	}
	scheme, host, _ := strings.Cut(strings.TrimSuffix(b.URL, "/"), "://")
	client, err := minio.New(host, &minio.Options{
		Creds:  credentials.NewStaticV4(b.AccessKey, strings.TrimSpace(usertext.Secret(secret)), ""),
		Secure: scheme == "https", Region: cmp.Or(b.Region, "us-east-1"), Transport: transport, MaxRetries: 3,
	})
	return client, transport, err
}

func (b *Bucket) transport() (*http.Transport, error) {
	t := &http.Transport{
		Proxy: http.ProxyFromEnvironment, DisableCompression: true, TLSHandshakeTimeout: askTimeout,
		MaxIdleConnsPerHost: parallelUploads, IdleConnTimeout: time.Minute,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			c, err := (&net.Dialer{Timeout: askTimeout}).DialContext(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return filestore.UnlessStalled(c, stallTimeout), nil
		},
	}
	if b.CAFile == "" {
		return t, nil
	}
	pem, err := os.ReadFile(b.CAFile)
	if err != nil {
		return nil, fmt.Errorf("ca_file: %w", err)
	}
	t.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
	if !t.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("ca_file: %s has no certificate in the PEM format", b.CAFile)
	}
	return t, nil
}
