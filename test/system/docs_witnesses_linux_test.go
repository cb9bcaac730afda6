package system_test

import (
	"fmt"
	"strings"

	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint/witnesstest"
)

// timestampService makes a service for RFC 3161 from OpenSSL.
const timestampService = `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=tsa -addext extendedKeyUsage=critical,timeStamping -keyout tsa.key -out tsa-root.pem &&
printf '%s\n' '[tsa]' default_tsa=ours '[ours]' serial=tsa.serial signer_cert=tsa-root.pem signer_key=tsa.key signer_digest=sha256 default_policy=1.2.3.4 digests=sha256 > tsa.cnf`

// prepareWitnesses is prepare for docs/witnesses.md.
func (r *reader) prepareWitnesses(line string) {
	r.t.Helper()
	switch has := func(part string) bool { return strings.Contains(line, part) }; {
	case has("checkpoint publish") && !has("--policy"):
		r.startValidator("union.json")
		r.set("ID", r.field("lp2pnode record report.pdf --receipt report.json", "id"))
		r.output("mkdir archive && echo agreed > archive/march.txt && lp2pnode record archive --receipt archive.jsonl")
		r.set("HASH", r.field("lp2pnode verify archive.jsonl --genesis union.json", "tip", "hash"))
	case has("checkpoint publish"):
		r.output(fmt.Sprintf("echo \"log $(cat www/union/log.vkey)\n%squorum auditor\" > union.policy", witnesstest.StartWitness(r.t, "auditor").Line()))
	case has("ts -verify -data"):
		r.output(timestampService + " && openssl ts -reply -config tsa.cnf -queryfile 2026.tsq -out 2026.tsr")
	case has("ts -verify -digest"):
		r.output("openssl ts -reply -config tsa.cnf -queryfile block.tsq -out block.tsr")
	case has("record bag/"):
		r.output(`mkdir -p bag/data && cd bag && cp ../report.pdf data && echo 'BagIt-Version: 1.0' > bagit.txt &&
			sha256sum data/* > manifest-sha256.txt && sha256sum bagit.txt manifest-sha256.txt > tagmanifest-sha256.txt`)
	}
}
