# shellcheck shell=sh
# Starts two non-platform jobs and writes a Consul key in the lab's pre-existing cluster. Runs with `sh -e` on a node,
# and is retried until both jobs are running.
[ ! -e /var/lib/lab-foreign-work ] || exit 0
export NOMAD_ADDR=@@NOMAD_ADDR@@
# Nomad's start_join tries only once, possibly before the machines could reach each other.
nomad server join @@SERVERS@@
CONSUL_HTTP_TOKEN=@@CONSUL_TOKEN@@ consul kv put @@CONSUL_KEY@@ hello
# Both jobs use features that the platform's agent configuration forbids.
nomad job run -detach - <<'JOB'
job "reports" {
  constraint {
    attribute = "${meta.rack}"
    value = "@@NODE@@"
  }
  group "reports" {
    volume "shared" {
      type = "host"
      source = "@@VOLUME@@"
    }
    task "write" {
      driver = "docker"
      user = "root"
      config {
        image = "@@IMAGE@@"
        entrypoint = ["/bin/sh", "-c", "while :; do date +%s >>/reports/log; sleep 1; done"]
        volumes = ["@@HOST_PATH@@:/reports"]
      }
    }
  }
}
JOB
nomad job allocs -t '{{range .}}{{.ClientStatus}}{{end}}' reports | grep -q running || waiting=yes
nomad job run -detach - <<'JOB'
job "batch" {
  constraint {
    attribute = "${meta.rack}"
    value = "@@CLIENT@@"
  }
  task "sleep" {
    driver = "raw_exec"
    config {
      command = "/bin/sleep"
      args = ["infinity"]
    }
  }
}
JOB
nomad job allocs -t '{{range .}}{{.ClientStatus}}{{end}}' batch | grep -q running || waiting=yes
[ -z "$waiting" ] || { echo "the jobs are not running yet" >&2; exit 1; }
touch /var/lib/lab-foreign-work
