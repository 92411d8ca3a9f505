-- Deduplicates stream entries by message ID.
--
-- KEYS: for each stream, its name and the prefix of its deduplication keys.
-- ARGV: the action, the ID retention in milliseconds, two hash names, then for each stream an ID count, those IDs, and as many tags.
--   `find`: read-only.
--   `keep`: runs right after the entries for these IDs were added, in the same transaction. Records the IDs and deletes
--           the entries whose IDs were already recorded.
-- Returns the 1-based indexes, across all streams, of the IDs that were already recorded.
--
-- The hash names are empty unless the slot is being migrated. Then they are the current and the previous hash of the only
-- stream, and any further KEYS just make the server check that it still has them.
--
-- IDs are stored in one hash per retention period, so an ID can be in the current hash or the previous one. Its value is the
-- stream's total entry count, the time of recording and the tag. If the stream's count is now lower, the stream was recreated
-- and no longer has the entry.
--
-- A tag is `CHECKSUM:SEQUENCE`, of the payload and in the log. If both differ from the recorded ones, a source gave one ID to
-- different messages, and the later one is recorded as `ID#CHECKSUM`. Earlier releases recorded no tag.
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

-- Returns the tag of a recorded ID, or nil if the record is missing or no longer valid.
local function tag_of(mark, got)
  if not mark then return nil end
  local number, noted, tag = string.match(mark, '^(%d+):(%d+):?(.*)')
  if now - noted < ttl and not (got and tonumber(number) > got) then return tag end
end

-- Collects the tags of the IDs from `first` to `last` that are recorded in the hash `name`.
local function recall(name, first, last, got, tags)
  for from = first, last, SOME do
    local marks = redis.call('HMGET', name, unpack(ARGV, from, math.min(from + SOME - 1, last)))
    for i, mark in ipairs(marks) do
      if mark then tags[from + i - 1] = tags[from + i - 1] or tag_of(mark, got) end
    end
  end
end

local repeated, place, at = {}, 0, 5
local is_migrating = ARGV[3] ~= ''
for i = 1, is_migrating and 1 or #KEYS, 2 do
  local current = is_migrating and ARGV[3] or KEYS[i + 1] .. ':' .. period
  local previous = is_migrating and ARGV[4] or KEYS[i + 1] .. ':' .. (period - 1)
  local stream, count = KEYS[i], tonumber(ARGV[at])
  local first, last = at + 1, at + count
  local got, is_added = look(stream)
  local known, marks, names = {}, {}, {}
  if is_added or not keeps then
    local before = got and keeps and got - count or got
    local tags = {}
    recall(current, first, last, before, tags)
    recall(previous, first, last, before, tags)
    for id = first, last do
      local name, tag = ARGV[id], ARGV[id + count]
      local earlier = names[name] or tags[id]
      if earlier and earlier ~= '' then
        local checksum, sequence = string.match(tag, '(%x+):(%d+)')
        local earlier_checksum, earlier_sequence = string.match(earlier, '(%x+):(%d+)')
        if checksum ~= earlier_checksum and sequence ~= earlier_sequence then
          name = name .. '#' .. checksum
          earlier = names[name] or tag_of(redis.call('HMGET', current, name)[1], before) or tag_of(redis.call('HMGET', previous, name)[1], before)
        end
      end
      if earlier then
        known[id] = true
        repeated[#repeated + 1] = place + id - first + 1
      else
        names[name] = tag
      end
    end
  end
  if keeps and is_added then
    if next(known) then
      local entries = redis.call('XREVRANGE', stream, '+', '-', 'COUNT', count)
      for id in pairs(known) do redis.call('XDEL', stream, entries[last - id + 1][1]) end
    end
    local mark = (got or 0) .. ':' .. now
    -- All IDs in a hash expire together with the newest one.
    for id, tag in pairs(names) do
      marks[#marks + 1] = id
      marks[#marks + 1] = mark .. ':' .. tag
      if #marks >= 2 * SOME then
        redis.call('HSET', current, unpack(marks))
        marks = {}
      end
    end
    if #marks > 0 then redis.call('HSET', current, unpack(marks)) end
    if next(names) then redis.call('PEXPIRE', current, ttl) end
  end
  place, at = place + count, last + count + 1
end
return repeated
