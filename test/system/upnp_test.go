package system_test

import (
	"bufio"
	"bytes"
	"encoding/xml"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
)

const (
	upnpDevice  = "urn:schemas-upnp-org:device:WANConnectionDevice:1"
	upnpService = "urn:schemas-upnp-org:service:WANIPConnection:1"
)

// upnpRouter is a program that forwards the ports of the machine on which it runs, as home routers
// do that have UPnP. Its arguments are the addresses of the machine outside and inside.
func upnpRouter() {
	outside, inside := os.Args[1], os.Args[2]
	search, err := net.ListenMulticastUDP("udp4", interfaceAt(inside), &net.UDPAddr{IP: net.IPv4(239, 255, 255, 250), Port: 1900})
	if err != nil {
		log.Fatal(err)
	}
	go answerSearches(search, "http://"+inside+":5000/")
	http.HandleFunc("GET /", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `<root xmlns="urn:schemas-upnp-org:device-1-0"><device><deviceType>%s</deviceType><serviceList><service>`+
			`<serviceType>%s</serviceType><controlURL>/control</controlURL></service></serviceList></device></root>`, upnpDevice, upnpService)
	})
	http.HandleFunc("POST /control", func(w http.ResponseWriter, r *http.Request) {
		_, action, _ := strings.Cut(strings.Trim(r.Header.Get("SOAPACTION"), `"`), "#")
		answer := ""
		switch action {
		case "GetNATRSIPStatus":
			answer = "<NewRSIPAvailable>0</NewRSIPAvailable><NewNATEnabled>1</NewNATEnabled>"
		case "GetExternalIPAddress":
			answer = "<NewExternalIPAddress>" + outside + "</NewExternalIPAddress>"
		case "AddPortMapping":
			if err := forward(r); err != nil {
				log.Print(err)
				http.Error(w, err.Error(), http.StatusInternalServerError)
				return
			}
		}
		fmt.Fprintf(w, `<s:Envelope xmlns:s="http://schemas.xmlsoap.org/soap/envelope/"><s:Body><u:%sResponse xmlns:u="%s">%s</u:%[1]sResponse></s:Body></s:Envelope>`,
			action, upnpService, answer)
	})
	listener, err := net.Listen("tcp", inside+":5000")
	if err != nil {
		log.Fatal(err)
	}
	log.Print("listening")
	log.Fatal(http.Serve(listener, nil))
}

// interfaceAt returns the network interface with this address.
func interfaceAt(ip string) *net.Interface {
	all, err := net.Interfaces()
	if err != nil {
		log.Fatal(err)
	}
	for _, i := range all {
		addrs, _ := i.Addrs()
		for _, a := range addrs {
			if strings.HasPrefix(a.String(), ip+"/") {
				return &i
			}
		}
	}
	log.Fatalf("no interface has the address %s", ip)
	return nil
}

// answerSearches tells those who look for a router where it describes itself.
func answerSearches(conn *net.UDPConn, location string) {
	packet := make([]byte, 1500)
	for {
		n, from, err := conn.ReadFromUDP(packet)
		if err != nil {
			log.Fatal(err)
		}
		r, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(packet[:n])))
		if err != nil || r.Method != "M-SEARCH" || r.Header.Get("ST") != upnpDevice {
			continue
		}
		answer := fmt.Sprintf("HTTP/1.1 200 OK\r\nST: %s\r\nUSN: uuid:router::%[1]s\r\nLOCATION: %s\r\n\r\n", upnpDevice, location)
		if _, err := conn.WriteToUDP([]byte(answer), from); err != nil {
			log.Print(err)
		}
	}
}

// forward sends what comes to a port of this machine to a machine at home.
func forward(r *http.Request) error {
	var request struct {
		Mapping struct{ NewExternalPort, NewProtocol, NewInternalPort, NewInternalClient string } `xml:"Body>AddPortMapping"`
	}
	if err := xml.NewDecoder(r.Body).Decode(&request); err != nil {
		return err
	}
	m := request.Mapping
	protocol := strings.ToLower(m.NewProtocol)
	for _, rule := range [][]string{
		{"-t", "nat", "-I", "PREROUTING", "-i", "eth0", "-p", protocol, "--dport", m.NewExternalPort, "-j", "DNAT", "--to", m.NewInternalClient + ":" + m.NewInternalPort},
		{"-I", "FORWARD", "-i", "eth0", "-d", m.NewInternalClient, "-p", protocol, "--dport", m.NewInternalPort, "-j", "ACCEPT"},
	} {
		if out, err := exec.Command("iptables", rule...).CombinedOutput(); err != nil {
			return fmt.Errorf("iptables %s: %w: %s", strings.Join(rule, " "), err, out)
		}
	}
	return nil
}
