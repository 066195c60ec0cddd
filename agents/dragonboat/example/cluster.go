package main

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"unpublished.invalid/quorate/agents/dragonboat/consul/standin"
)

const voters, spares = 3, 1

// runCluster starts three hosts and a spare one, prints a line for each, and stops them when its
// input ends.
func runCluster(args []string) error {
	flags := flag.NewFlagSet("cluster", flag.ContinueOnError)
	dir := flags.String("dir", "", "folder for data; a new one if empty")
	groups := flags.Int("groups", 200, "how many groups there are")
	rtt := flags.Int("rtt", 20, "RTTMillisecond; elections take 10 to 20 times that")
	registry := flags.Bool("registry", false, "keep a registry in a stand-in for Consul")
	port := flags.Int("port", 63501, "the first of eight consecutive ports on loopback")
	if err := flags.Parse(args); err != nil {
		return err
	}
	folder := *dir
	if folder == "" {
		made, err := os.MkdirTemp("", "dragonboat-example-")
		if err != nil {
			return err
		}
		defer func() { _ = os.RemoveAll(made) }()
		folder = made
	}
	consul := ""
	if *registry {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return err
		}
		go func() { _ = http.Serve(listener, &standin.Store{}) }()
		consul = "http://" + listener.Addr().String()
	}
	children, err := startAll(folder, *port, *groups, *rtt, consul)
	defer end(children)
	if err != nil {
		return err
	}
	done := make(chan os.Signal, 1)
	signal.Notify(done, os.Interrupt, syscall.SIGTERM)
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		done <- os.Interrupt
	}()
	<-done
	return nil
}

type child struct {
	command *exec.Cmd
	input   io.Closer
}

func startAll(folder string, firstPort, groups, rtt int, consul string) ([]child, error) {
	var ports []string
	for n := range 2 * (voters + spares) {
		ports = append(ports, fmt.Sprintf("127.0.0.1:%d", firstPort+n))
	}
	var hosts, initial []string
	for n := range voters + spares {
		raft, at := ports[2*n], ports[2*n+1]
		hosts = append(hosts, fmt.Sprintf("host-%d=%s@http://%s", n+1, raft, at))
		if n < voters {
			initial = append(initial, raft)
		}
	}
	var children []child
	for n := range voters + spares {
		name := fmt.Sprintf("host-%d", n+1)
		args := []string{"host", "--exit-with-input", "--switches", "--name", name, "--dir", filepath.Join(folder, name),
			"--raft", ports[2*n], "--listen", ports[2*n+1], "--hosts", strings.Join(hosts, ","), "--groups", fmt.Sprint(groups),
			"--initial", strings.Join(initial, ","), "--unordered", "2", "--consul", consul, "--rtt", fmt.Sprint(rtt)}
		child, line, err := start(args)
		if err != nil {
			return children, err
		}
		children = append(children, child)
		if n >= voters {
			line += "  spare"
		}
		fmt.Println(line)
	}
	return children, nil
}

func start(args []string) (child, string, error) {
	program, err := os.Executable()
	if err != nil {
		return child{}, "", err
	}
	command := exec.Command(program, args...)
	command.Stderr = os.Stderr
	input, err := command.StdinPipe()
	if err != nil {
		return child{}, "", err
	}
	output, err := command.StdoutPipe()
	if err != nil {
		return child{}, "", err
	}
	if err := command.Start(); err != nil {
		return child{}, "", err
	}
	line, err := bufio.NewReader(output).ReadString('\n')
	if err != nil {
		return child{command, input}, "", fmt.Errorf("a host did not start: %w", err)
	}
	return child{command, input}, strings.TrimSpace(line), nil
}

// end waits for the children to exit and kills those that do not, including frozen ones.
func end(children []child) {
	for _, child := range children {
		_ = child.input.Close()
	}
	for _, child := range children {
		kill := time.AfterFunc(5*time.Second, func() { _ = child.command.Process.Kill() })
		_ = child.command.Wait()
		kill.Stop()
	}
}

func runRegistry(args []string) error {
	flags := flag.NewFlagSet("registry", flag.ContinueOnError)
	listen := flags.String("listen", "127.0.0.1:0", "address")
	if err := flags.Parse(args); err != nil {
		return err
	}
	listener, err := net.Listen("tcp", *listen)
	if err != nil {
		return err
	}
	fmt.Printf("registry  http://%s  pid %d\n", listener.Addr(), os.Getpid())
	return http.Serve(listener, &standin.Store{})
}
