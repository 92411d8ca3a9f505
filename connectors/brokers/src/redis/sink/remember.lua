-- Deduplicates stream entries by message ID.
--
-- KEYS: for each stream, its name and the prefix of its deduplication keys.
-- ARGV: the action, the ID retention in milliseconds, then for each stream an ID count followed by those IDs.
--   `find`: read-only.
--   `keep`: runs right after the entries for these IDs were added, in the same transaction. Records the IDs and deletes
--           the entries whose IDs were already recorded.
-- Returns the 1-based indexes, across all streams, of the IDs that were already recorded.
--
-- IDs are stored in one hash per retention period, so an ID can be in the current hash or the previous one. Its value is the
-- stream's total entry count and the time of recording. If the stream's count is now lower, the stream was recreated and no
-- longer has the entry.
local SOME = 3500 -- a script can pass about 8,000 arguments to one command
local NO_MORE = '18446744073709551615-18446744073709551615'

local keeps, ttl = ARGV[1] == 'keep', tonumber(ARGV[2])
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
local period = math.floor(now / ttl)

-- Returns the number of entries ever added to a stream (Redis 7.0 and later), and whether adding entries can have succeeded.
local function look(stream)
  local about = redis.pcall('XINFO', 'STREAM', stream)
  if about.err then
    if string.find(about.err, 'no such key', 1, true) then return 0, false end
    return nil, not string.find(about.err, 'WRONGTYPE', 1, true)
  end
  local got, is_open = nil, true
  for at = 1, #about, 2 do
    if about[at] == 'entries-added' then got = about[at + 1] end
    if about[at] == 'last-generated-id' then is_open = about[at + 1] ~= NO_MORE end
  end
  return got, is_open
end

-- Marks the IDs from `first` to `last` that are recorded in the hash `name`.
local function recall(name, first, last, got, known)
  for from = first, last, SOME do
    local marks = redis.call('HMGET', name, unpack(ARGV, from, math.min(from + SOME - 1, last)))
    for i, mark in ipairs(marks) do
      if mark then
        local number, noted = string.match(mark, '(%d+):(%d+)')
        if now - noted < ttl and not (got and tonumber(number) > got) then known[from + i - 1] = true end
      end
    end
  end
end

local repeated, place, at = {}, 0, 3
for i = 1, #KEYS, 2 do
  local stream, count = KEYS[i], tonumber(ARGV[at])
  local first, last = at + 1, at + count
  local got, is_added = look(stream)
  local known, marks, names = {}, {}, {}
  if is_added or not keeps then
    local before = got and keeps and got - count or got
    recall(KEYS[i + 1] .. ':' .. period, first, last, before, known)
    recall(KEYS[i + 1] .. ':' .. (period - 1), first, last, before, known)
    for id = first, last do
      if known[id] or names[ARGV[id]] then
        known[id] = true
        repeated[#repeated + 1] = place + id - first + 1
      else
        names[ARGV[id]] = true
      end
    end
  end
  if keeps and is_added then
    if next(known) then
      local entries = redis.call('XREVRANGE', stream, '+', '-', 'COUNT', count)
      for id in pairs(known) do redis.call('XDEL', stream, entries[last - id + 1][1]) end
    end
    local name, mark = KEYS[i + 1] .. ':' .. period, (got or 0) .. ':' .. now
    -- All IDs in a hash expire together with the newest one.
    for id in pairs(names) do
      marks[#marks + 1] = id
      marks[#marks + 1] = mark
      if #marks >= 2 * SOME then
        redis.call('HSET', name, unpack(marks))
        marks = {}
      end
    end
    if #marks > 0 then redis.call('HSET', name, unpack(marks)) end
    if next(names) then redis.call('PEXPIRE', name, ttl) end
  end
  place, at = place + count, last + 1
end
return repeated
