package serve

import (
	"bytes"
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"hash"
	"io"
	"net/http"
	"strings"
)

// digestFields are the fields of RFC 9530 and their predecessor. They mean the same here, because the
// server takes no content coding.
var digestFields = []string{"Content-Digest", "Repr-Digest", "Digest"}

// digestAlgorithms has the weak ones too, because a digest guards only against accidents.
var digestAlgorithms = map[string]func() hash.Hash{"sha-256": sha256.New, "sha-512": sha512.New, "sha": sha1.New, "md5": md5.New}

// digest is what a client says about the body.
type digest struct {
	field, algorithm string
	sum              []byte
}

// readDigests returns the digests of the algorithms that the server knows. A field that
// has none is an error, because its sender counts on a check.
func readDigests(h http.Header) (all []digest, _ error) {
	for _, field := range digestFields {
		text, before := strings.Join(h.Values(field), ","), len(all)
		for member := range strings.SplitSeq(text, ",") {
			name, value, _ := strings.Cut(member, "=")
			name = strings.ToLower(strings.TrimSpace(name))
			if digestAlgorithms[name] == nil {
				continue
			}
			sum := decodeSum(value, digestAlgorithms[name]().Size())
			if sum == nil {
				return nil, invalid("%s: want %s=:BASE64: with the hash of the body, got %.120q", field, name, member)
			}
			all = append(all, digest{field, name, sum})
		}
		if len(h.Values(field)) > 0 && len(all) == before {
			return nil, invalid("%s: want sha-256=:BASE64: or sha-512=:BASE64: with the hash of the body, got %.120q", field, text)
		}
	}
	for _, value := range h.Values("Content-Md5") { // RFC 1864, which upload libraries still follow
		sum := decodeSum(value, md5.Size)
		if sum == nil {
			return nil, invalid("Content-MD5: want the 16 bytes of the body's MD5 hash in Base64, got %.120q", value)
		}
		all = append(all, digest{"Content-MD5", "md5", sum})
	}
	return all, nil
}

// decodeSum returns a hash of a size, or nil. It also takes hex, as sha256sum prints it.
func decodeSum(value string, size int) []byte {
	value, _, _ = strings.Cut(value, ";") // parameters
	value = strings.Trim(value, " \t:=")
	decode := base64.RawStdEncoding.DecodeString
	if len(value) == hex.EncodedLen(size) {
		decode = hex.DecodeString
	}
	if sum, err := decode(value); err == nil && len(sum) == size {
		return sum
	}
	return nil
}

// digestReader hashes a body with the algorithms that its request names.
type digestReader struct {
	body    io.Reader
	request *http.Request
	digests []digest // of the header
	hashes  map[string]hash.Hash
}

func newDigestReader(r *http.Request, body io.Reader) (*digestReader, error) {
	digests, err := readDigests(r.Header)
	d := &digestReader{body, r, digests, map[string]hash.Hash{}}
	for _, want := range digests {
		d.hashes[want.algorithm] = digestAlgorithms[want.algorithm]()
	}
	for _, field := range digestFields {
		if _, announced := r.Trailer[field]; announced {
			d.hashes["sha-256"], d.hashes["sha-512"] = sha256.New(), sha512.New()
		}
	}
	return d, err
}

func (d *digestReader) Read(b []byte) (int, error) {
	n, err := d.body.Read(b)
	for _, h := range d.hashes {
		h.Write(b[:n])
	}
	return n, err
}

// check compares the digests after the whole body, and reports whether there were any.
func (d *digestReader) check() (confirmed bool, _ error) {
	late, err := readDigests(d.request.Trailer)
	if err != nil {
		return false, err
	}
	for _, want := range append(late, d.digests...) {
		h := d.hashes[want.algorithm]
		if h == nil {
			return false, invalid("cannot check the trailer %s: announce it in the header Trailer, and use sha-256 or sha-512", want.field)
		}
		if got := h.Sum(nil); !bytes.Equal(got, want.sum) {
			return false, newProblem(http.StatusBadRequest, "digest_mismatch", "nothing was recorded, because the body has %s=:%s: and %s has another hash: check that you send the file's bytes unchanged",
				want.algorithm, base64.StdEncoding.EncodeToString(got), want.field)
		}
		confirmed = true
	}
	return confirmed, nil
}
