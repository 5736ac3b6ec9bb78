-- lua-follow.lua etcd|consul HOST...
-- Prints each value of a key. Revisions and indexes are Lua's numbers, which it prints with 14 digits.
local cjson = require("cjson")

-- consul/color
local key = "Y29uc3VsL2NvbG9y"

-- Returns the output of curl, and its process ID.
local function curl(arguments)
  local command = io.popen("echo $$; exec curl --silent --fail --no-buffer --connect-timeout 2 " .. arguments)
  return command, command:read("*l")
end

local function read_all(command)
  local text = command:read("*a")
  command:close()
  return text
end

local function decode_base64(text)
  return read_all(io.popen("echo " .. text .. " | base64 -d"))
end

local function post(host, path, body)
  return curl(host .. ":2379/v3/" .. path .. " -d '" .. cjson.encode(body) .. "'")
end

local function follow_etcd(host)
  local reply = cjson.decode(read_all(post(host, "kv/range", { key = key })))
  print("read " .. decode_base64(reply.kvs[1].value))
  local request = { key = key, start_revision = tonumber(reply.header.revision) + 1 }
  local watch, process = post(host, "watch", { create_request = request })
  for line in watch:lines() do
    local result = cjson.decode(line).result
    if result.canceled then
      -- The stream stays open, and the garbage collector would wait for its curl.
      os.execute("kill " .. process)
      watch:close()
      error("the watch was canceled")
    end
    for _, event in ipairs(result.events or {}) do
      print("event " .. decode_base64(event.kv.value))
    end
  end
end

local function follow_consul(host)
  local index = 0
  while true do
    local pair = cjson.decode(read_all(curl("'" .. host .. ":8500/v1/kv/color?index=" .. index .. "'")))[1]
    print(decode_base64(pair.Value))
    index = pair.ModifyIndex
  end
end

io.stdout:setvbuf("line")
local follow = arg[1] == "etcd" and follow_etcd or follow_consul
while true do
  for i = 2, #arg do
    local _, failure = pcall(follow, arg[i])
    print("left " .. arg[i] .. ": " .. (failure or "the watch ended"))
    os.execute("sleep 1")
  end
end
