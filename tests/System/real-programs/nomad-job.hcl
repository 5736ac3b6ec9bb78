variable "python" {}
variable "release" {}

job "web" {
  group "web" {
    count = 2

    update {
      max_parallel     = 2
      min_healthy_time = "2s"
    }

    # The static port puts the instances on different clients.
    network {
      port "http" { static = 8080 }
    }

    task "web" {
      driver = "raw_exec"

      config {
        command = var.python
        args    = ["-m", "http.server", "--directory", "local", "8080"]
      }

      env {
        RELEASE = var.release
      }

      template {
        data        = "{{ key \"color\" }}{{ range service \"web\" }} {{ .Node }}{{ end }}"
        destination = "local/page"
        change_mode = "noop"
      }

      service {
        name = "web"
        port = "http"
        tags = [var.release]

        check {
          name     = "http"
          type     = "http"
          path     = "/page"
          interval = "3s"
          timeout  = "3s"
        }

        check {
          name     = "tcp"
          type     = "tcp"
          interval = "3s"
          timeout  = "3s"
        }

        check {
          name     = "script"
          type     = "script"
          command  = "/bin/true"
          interval = "3s"
          timeout  = "3s"
        }
      }
    }
  }
}
