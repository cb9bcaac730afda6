package tcpstat

import (
	"time"

	"golang.org/x/sys/unix"
)

const isSupported = true

func ask(fd uintptr) (Counts, error) {
	info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return Counts{}, err
	}
	queued, err := unix.IoctlGetUint32(int(fd), unix.SIOCOUTQ)
	if err != nil {
		return Counts{}, err
	}
	return Counts{
		Received: int64(info.Bytes_received), Acknowledged: int64(info.Bytes_acked), Queued: int64(queued),
		PacketsReceived: info.Data_segs_in, PacketsAcknowledged: info.Delivered,
		RoundTrip: time.Duration(info.Rtt) * time.Microsecond, IsRetransmitting: info.Retransmits > 0,
	}, nil
}
