package system_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/testenv"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// cometNetwork is processes of CometBFT with its key-value example, which checks no signatures and
// keeps its pool and state in memory. It implements loadTarget.
type cometNetwork struct {
	hosts []string // of the RPC
	nodes []*exec.Cmd
}

// cometSettings are the pauses of CometBFT.
type cometSettings struct {
	commit      time.Duration // timeout_commit; 0 also skips it, and makes no empty blocks
	quickGossip bool          // flush_throttle_timeout is 1 ms, and peer_gossip_sleep_duration 5 ms
}

// tunedComet gives the shortest wait for a lone transaction.
var tunedComet = cometSettings{quickGossip: true}

func (s cometSettings) env() []string {
	env := []string{"CMT_CONSENSUS_TIMEOUT_COMMIT=" + s.commit.String()}
	if s.commit == 0 {
		env = append(env, "CMT_CONSENSUS_SKIP_TIMEOUT_COMMIT=true", "CMT_CONSENSUS_CREATE_EMPTY_BLOCKS=false")
	}
	if s.quickGossip {
		env = append(env, "CMT_P2P_FLUSH_THROTTLE_TIMEOUT=1ms", "CMT_CONSENSUS_PEER_GOSSIP_SLEEP_DURATION=5ms")
	}
	return env
}

// bestCometSettings returns the settings with which CometBFT takes the most in a short run.
func bestCometSettings(b *testing.B, c *consortium, program string, l load) (best cometSettings, most float64) {
	b.Helper()
	l.duration /= 6
	const ms = time.Millisecond
	for _, settings := range []cometSettings{tunedComet, {}, {commit: 10 * ms}, {commit: 300 * ms}, {300 * ms, true}, {commit: time.Second}} {
		rate := measureCometBFT(b, c, program, l, settings).rate
		b.Logf("CometBFT with timeout_commit %v and quick gossip %t: %.0f a second", settings.commit, settings.quickGossip, rate)
		if rate > most {
			best, most = settings, rate
		}
	}
	return best, most
}

func measureCometBFT(b *testing.B, c *consortium, program string, l load, settings cometSettings) loadResult {
	b.Helper()
	var n cometNetwork
	defer n.stop()
	n.start(b, program, settings)
	return l.measure(b, c, &n)
}

// start starts connected nodes. Each has a loopback address of its own. The limits of their pools
// and requests are raised, so that they refuse nothing.
func (n *cometNetwork) start(b *testing.B, program string, settings cometSettings) {
	b.Helper()
	dir, port, rpc := b.TempDir(), testenv.FreePort(), testenv.FreePort()
	out, err := exec.Command(program, "testnet", "--v", fmt.Sprint(loadNodes), "--o", dir, "--p2p-port", port,
		"--populate-persistent-peers", "--starting-ip-address", "127.0.0.1").CombinedOutput()
	if err != nil {
		b.Fatalf("%v: %s", err, out)
	}
	for i := range loadNodes {
		ip := fmt.Sprintf("127.0.0.%d", i+1)
		cmd := exec.Command(program, "node", "--home", filepath.Join(dir, fmt.Sprint("node", i)), "--proxy_app", "kvstore",
			"--rpc.laddr", "tcp://"+net.JoinHostPort(ip, rpc), "--p2p.laddr", "tcp://"+net.JoinHostPort(ip, port), "--log_level", "error")
		cmd.Env = append(os.Environ(), "CMT_P2P_ADDR_BOOK_STRICT=false",
			"CMT_P2P_ALLOW_DUPLICATE_IP=true", "CMT_P2P_PEX=false", "CMT_P2P_SEND_RATE=1000000000", "CMT_P2P_RECV_RATE=1000000000",
			"CMT_MEMPOOL_SIZE=200000", "CMT_MEMPOOL_CACHE_SIZE=400000", "CMT_RPC_MAX_REQUEST_BATCH_SIZE=0",
			"CMT_RPC_TIMEOUT_BROADCAST_TX_COMMIT=2m") // which is also the time to answer a request
		cmd.Env = append(cmd.Env, settings.env()...)
		if err := cmd.Start(); err != nil {
			b.Fatal(err)
		}
		n.hosts, n.nodes = append(n.hosts, net.JoinHostPort(ip, rpc)), append(n.nodes, cmd)
	}
	for i := range loadNodes {
		nodetest.Await(b, "a block of CometBFT", func() bool {
			var status struct {
				Info struct {
					Height     uint64 `json:"latest_block_height,string"`
					CatchingUp bool   `json:"catching_up"`
				} `json:"sync_info"`
			}
			return n.get(i, "/status", &status) == nil && status.Info.Height > 0 && !status.Info.CatchingUp
		})
	}
}

func (n *cometNetwork) stop() {
	for _, cmd := range n.nodes {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}
}

func (n *cometNetwork) get(node int, path string, result any) error {
	resp, err := http.Get("http://" + n.hosts[node] + path)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	answer := struct{ Result, Error any }{Result: result}
	if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil || answer.Error != nil {
		return fmt.Errorf("%s: %v, %v", path, answer.Error, err)
	}
	return nil
}

// commit submits a record to the first node, and waits until that has committed it.
func (n *cometNetwork) commit(record []byte) error {
	_, txs := n.encode(n.hosts[0], [][]byte{record})
	var result struct {
		Height  uint64             `json:"height,string"`
		Checked struct{ Code int } `json:"check_tx"`
	}
	err := n.get(0, fmt.Sprintf("/broadcast_tx_commit?tx=0x%x", txs[0]), &result)
	if err == nil && (result.Height == 0 || result.Checked.Code != 0) {
		err = fmt.Errorf("CometBFT has not committed the transaction: %+v", result)
	}
	return err
}

func (n *cometNetwork) size() int { return len(n.nodes) }

func (n *cometNetwork) endpoint(node int) (string, int) {
	return n.hosts[node], n.nodes[node].Process.Pid
}

// encode turns each record into key=value of the same size.
func (*cometNetwork) encode(host string, records [][]byte) (raw []byte, txs [][]byte) {
	calls := make([][]byte, len(records))
	for i, record := range records {
		tx, key := bytes.ReplaceAll(record, []byte(":"), []byte(" ")), sha256.Sum256(record)
		tx[hex.Encode(tx, key[:16])] = '='
		call := strconv.AppendInt([]byte(`{"jsonrpc":"2.0","id":`), int64(i), 10)
		call = base64.StdEncoding.AppendEncode(append(call, `,"method":"broadcast_tx_sync","params":{"tx":"`...), tx)
		calls[i], txs = append(call, `"}}`...), append(txs, tx)
	}
	if len(calls) == 1 {
		return request(host, "POST", "/", calls[0]), txs
	}
	return request(host, "POST", "/", fmt.Appendf(nil, "[%s]", bytes.Join(calls, []byte(",")))), txs
}

func (*cometNetwork) judge(status int, body []byte) (busy bool, err error) {
	if status != http.StatusOK || bytes.Count(body, []byte(`"code":0`)) != bytes.Count(body, []byte(`"jsonrpc"`)) {
		err = fmt.Errorf("status %d: %.300s", status, body[max(bytes.Index(body, []byte(`"error"`)), 0):])
	}
	return false, err
}

// finalHeight returns the last block that the node has committed.
func (n *cometNetwork) finalHeight(node int) (uint64, error) {
	var status struct {
		Info struct {
			Height uint64 `json:"latest_block_height,string"`
		} `json:"sync_info"`
	}
	err := n.get(node, "/status", &status)
	return status.Info.Height, err
}

func (n *cometNetwork) count(from, to uint64) (count int, err error) {
	const perPage = 20
	for ; from < to && err == nil; from += perPage {
		var page struct {
			Blocks []struct {
				Count int `json:"num_txs,string"`
			} `json:"block_metas"`
		}
		err = n.get(0, fmt.Sprintf("/blockchain?minHeight=%d&maxHeight=%d", from+1, min(to, from+perPage)), &page)
		for _, block := range page.Blocks {
			count += block.Count
		}
	}
	return count, err
}

func (n *cometNetwork) transactions(height uint64) ([][]byte, error) {
	var result struct {
		Block struct{ Data struct{ Txs [][]byte } }
	}
	err := n.get(0, fmt.Sprint("/block?height=", height), &result)
	return result.Block.Data.Txs, err
}
