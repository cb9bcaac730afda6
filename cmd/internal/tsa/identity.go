package tsa

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/records/timestamp"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

const (
	maxFileBytes = 256 << 10
	// years is long, because OpenSSL rejects a time-stamp once its certificate has expired.
	years = 30
)

var (
	oidExtendedUsage = asn1.ObjectIdentifier{2, 5, 29, 37}
	oidTimeStamping  = asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 7, 3, 8}
)

// Identity is the key and the certificates of an authority.
type Identity struct {
	signer timestamp.Signer
	leaf   *x509.Certificate
	file   []*x509.Certificate // all that tokens carry, with leaf first
	paths  []path              // at least one
	pem    []byte              // of the certificates
}

// Create writes an RSA-3072 key with a self-signed certificate into one file, unless that exists.
func Create(path, name string) (created bool, err error) {
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	key, err := rsa.GenerateKey(rand.Reader, 3072)
	if err != nil {
		return false, err
	}
	text, err := selfSigned(key, newTemplate(name, time.Now()))
	if err == nil {
		err = safefile.Write(path, text, 0o600)
	}
	if errors.Is(err, safefile.ErrExists) { // another process was faster
		return false, nil
	}
	return err == nil, err
}

// newTemplate returns a certificate that is no CA, so that those who trust it trust only time-stamps.
func newTemplate(name string, now time.Time) *x509.Certificate {
	usage, _ := asn1.Marshal([]asn1.ObjectIdentifier{oidTimeStamping}) // a constant
	return &x509.Certificate{
		Subject:   pkix.Name{CommonName: fmt.Sprintf("%.64s", name)},
		NotBefore: now.Add(-24 * time.Hour), NotAfter: now.AddDate(years, 0, 0),
		KeyUsage: x509.KeyUsageDigitalSignature, BasicConstraintsValid: true,
		ExtraExtensions: []pkix.Extension{{Id: oidExtendedUsage, Critical: true, Value: usage}},
	}
}

// selfSigned returns a certificate and its key in PEM.
func selfSigned(key crypto.Signer, template *x509.Certificate) ([]byte, error) {
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	return append(encodeCertificate(certificate), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret})...), err
}

func encodeCertificate(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

// Load reads a chain of certificates and the key of the first, which may be in one file. It fails
// if stock clients would reject the time-stamps.
func Load(certFile, keyFile string) (*Identity, error) {
	certificates, err := readText(certFile)
	if err != nil {
		return nil, err
	}
	key, err := readText(keyFile)
	if err != nil {
		return nil, err
	}
	id, err := parseIdentity(certificates, key, time.Now())
	if err != nil {
		return nil, fmt.Errorf("%s: %w", certFile, err)
	}
	return id, nil
}

func readText(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := input.ReadAll(f, maxFileBytes)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

func parseIdentity(certificates, key []byte, now time.Time) (*Identity, error) {
	pair, err := tls.X509KeyPair(certificates, key)
	if err != nil {
		return nil, fmt.Errorf("want a certificate and its unencrypted key in PEM: %w", err)
	}
	id := &Identity{}
	for i, der := range pair.Certificate {
		parsed, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, fmt.Errorf("certificate %d: %w", i+1, err)
		}
		id.file, id.pem = append(id.file, parsed), append(id.pem, encodeCertificate(der)...)
	}
	id.leaf = id.file[0]
	if err := cmp.Or(checkKey(id.leaf.PublicKey), checkUsage(id.leaf)); err != nil {
		return nil, err
	}
	if id.paths, err = usablePaths(id.file); err != nil {
		return nil, err
	}
	if _, err := id.bestPath(now); err != nil {
		return nil, err
	}
	id.signer = timestamp.Signer{Key: pair.PrivateKey.(crypto.Signer), Chain: pair.Certificate, Issuer: id.leaf.RawIssuer, Serial: id.leaf.SerialNumber}
	return id, nil
}

func checkKey(public crypto.PublicKey) error {
	if key, ok := public.(*rsa.PublicKey); ok && key.N.BitLen() >= 2048 {
		return nil
	}
	if key, ok := public.(*ecdsa.PublicKey); ok && key.Curve == elliptic.P256() {
		return nil
	}
	return errors.New("want a key that signing tools accept: RSA with at least 2048 bits, or ECDSA with P-256")
}

func checkUsage(c *x509.Certificate) error {
	critical := slices.ContainsFunc(c.Extensions, func(e pkix.Extension) bool { return e.Critical && e.Id.Equal(oidExtendedUsage) })
	switch signing := x509.KeyUsageDigitalSignature | x509.KeyUsageContentCommitment; {
	case !critical || len(c.UnknownExtKeyUsage) > 0 || !slices.Equal(c.ExtKeyUsage, []x509.ExtKeyUsage{x509.ExtKeyUsageTimeStamping}):
		return errors.New("the certificate is not for time-stamps: it needs extendedKeyUsage=critical,timeStamping and no other purpose")
	case c.KeyUsage&^signing != 0:
		return errors.New("the certificate is not for time-stamps: its keyUsage may only have digitalSignature and nonRepudiation")
	}
	return nil
}
