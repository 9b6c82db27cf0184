# A job that uses each kind of HCL syntax that HclJob converts.
variable "count" {
  type    = number
  default = 2
}

locals {
  greeting = "hello ${var.count}"
}

job "everything" {
  datacenters = ["*"]
  priority    = 30

  update {
    healthy_deadline = "1m30s"
  }

  constraint {
    distinct_hosts = true
  }

  group "web" {
    count = var.count

    constraint {
      attribute = "${attr.kernel.name}"
      regexp    = "^linux"
    }

    spread {
      attribute = "${node.unique.name}"
      weight    = 50
      target "server-1" {
        percent = 50
      }
    }

    network {
      port "http" { to = 80 }
      port "fixed" { static = 8099 }
    }

    volume "data" {
      type      = "host"
      source    = "mine"
      read_only = true
    }

    service {
      name     = "everything"
      provider = "nomad"
      port     = "http"
      tags     = ["a", local.greeting]
      check {
        type     = "http"
        path     = "/"
        interval = "5s"
        timeout  = "1500ms"
        header {
          Accept = ["text/plain"]
        }
      }
    }

    task "web" {
      driver = "docker"

      config {
        image    = "traefik/whoami@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
        args     = ["--port", "${NOMAD_PORT_http}", "$${literal}", "%%{too}"]
        shm_size = 1024
        labels {
          team = "ml"
        }
        mount {
          type   = "tmpfs"
          target = "/tmp"
          tmpfs_options {
            size = 1024
          }
        }
      }

      env {
        PORT    = 80
        VERBOSE = true
        NODE    = "${node.unique.name}"
      }

      identity {
        env = true
      }

      template {
        destination = "local/start.sh"
        change_mode = "noop"
        data        = <<-EOT
          echo "${local.greeting}" $${HOME:-/} {{ env "NOMAD_ALLOC_ID" }}
            indented \n
        EOT
      }

      volume_mount {
        volume      = "data"
        destination = "/data"
      }

      resources {
        cpu    = 50
        memory = 64
      }
    }
  }
}
