terraform {
  required_providers {
    consul = { source = "registry.terraform.io/hashicorp/consul" }
  }
}

variable "description" { default = "first" }

# Consul 1.8 refuses the provider's checks and queries, so they are added after the migration.
variable "migrated" {
  type    = bool
  default = false
}

data "consul_acl_policy" "management" {
  name = "global-management"
}

resource "consul_acl_policy" "web" {
  name        = "web"
  description = var.description
  datacenters = ["dc1", "dc2"]
  rules       = "key_prefix \"web/\" { policy = \"read\" }"
}

resource "consul_acl_policy" "elsewhere" {
  name        = "elsewhere"
  datacenters = ["dc2"]
  rules       = "key_prefix \"\" { policy = \"write\" }"
}

resource "consul_acl_role" "web" {
  name        = "web"
  description = var.description
  policies    = [consul_acl_policy.web.id, consul_acl_policy.elsewhere.id]

  service_identities {
    service_name = "web"
    datacenters  = ["dc1"]
  }

  node_identities {
    node_name  = "a"
    datacenter = "dc1"
  }
}

resource "consul_acl_token" "web" {
  description = var.description
  local       = true
  roles       = [consul_acl_role.web.name]
}

resource "consul_acl_token" "admin" {
  policies        = [data.consul_acl_policy.management.name]
  expiration_time = timeadd(plantimestamp(), "12h")

  lifecycle { ignore_changes = [expiration_time] }
}

data "consul_acl_token_secret_id" "web" {
  accessor_id = consul_acl_token.web.id
}

resource "consul_acl_token_policy_attachment" "anonymous" {
  token_id = "00000000-0000-0000-0000-000000000002"
  policy   = consul_acl_policy.elsewhere.name
}

resource "consul_acl_auth_method" "ci" {
  name           = "ci"
  type           = "jwt"
  description    = var.description
  max_token_ttl  = "10m"
  token_locality = "global"
  config_json = jsonencode({
    JWTValidationPubKeys = [file("../issuer.pem")]
    BoundAudiences       = ["consul"]
    ClaimMappings        = { project = "project" }
  })
}

resource "consul_acl_binding_rule" "ci" {
  auth_method = consul_acl_auth_method.ci.name
  description = var.description
  selector    = "value.project != secret"
  bind_type   = "role"
  bind_name   = "$${value.project}"
}

resource "consul_node" "db" {
  name    = "db"
  address = "10.0.0.99"
  meta    = { rack = "1" }
}

resource "consul_service" "db" {
  name = "db"
  node = consul_node.db.name
  port = 5432
  tags = ["primary"]
  meta = { version = "17" }

  dynamic "check" {
    for_each = var.migrated ? ["tcp"] : []
    content {
      check_id = check.value
      name     = check.value
      status   = "passing"
      tcp      = "10.0.0.99:5432"
      interval = "10s"
      timeout  = "1s"
    }
  }
}

resource "consul_prepared_query" "db" {
  count        = var.migrated ? 1 : 0
  name         = "db"
  service      = consul_service.db.name
  stored_token = data.consul_acl_token_secret_id.web.secret_id
}

# The secret is deployed, so a plan that saw another one would overwrite it.
resource "consul_keys" "web" {
  key {
    path  = "web/token"
    value = data.consul_acl_token_secret_id.web.secret_id
  }
}

output "secret" {
  value     = data.consul_acl_token_secret_id.web.secret_id
  sensitive = true
}
