// hyroute, by the relay or by a direct path. send settles when the listener has the message; 1024 messages or 1 MiB may be on
// their way. It repairs itself. Where pages die, it keeps its session over a reload.

import * as hyroute from '/hyroute.js'

const { load } = hyroute
// Releases without `fingerprint` have no encryption, and would warn of the option.
const connect = (url, { encryption, ...options }) =>
  hyroute.connect(url, 'fingerprint' in hyroute ? { ...options, encryption } : options)

let module

export const ahead = async () => void (module = await load())

export async function join({ room: name, host, port, encryption }, { receive }) {
  const me = await connect(`ws://${host}:${port}/ws`, { encryption })
  const room = await me.join(name)
  room.on('message', ({ value, path }) => receive(value, path))
  return { send: (bytes) => room.broadcast(bytes), others: () => room.others.length }
}

export async function open(settings, { receive, event, file, progress }) {
  const { role, room, host, port, peer, direct, keep, bulk, encryption, named = true } = settings
  const most = { messages: 1024, bytes: 1 << 20 }
  const options = bulk ? { deadline: 600_000 } : undefined // a lossy link takes long to move the queue
  const name = named ? `${room}-${role}` : undefined
  const me = await connect(`ws://${host}:${port}/ws`, { direct, keep, module, encryption, name })
  let isDirect
  const moved = new Promise((done) => (isDirect = done))
  let other = peer
  me.on('message', (message) => {
    const { from, value, path } = message
    other ??= from
    if (message.wantsReply) message.reply(value)
    else if (value.length > 0) receive(value, path)
  })
  me.on('stream', async (stream) => {
    progress?.({ bytes: 0 })
    if (stream.name) return file(await stream.blob({ progress }))
    for await (const piece of stream.accept()) receive(piece)
  })
  me.on('path', ({ path, reason }) => {
    if (path === 'direct') isDirect()
    event(`${(path === 'direct') === direct ? 'up' : 'down'} path ${path} ${reason}`)
  })
  me.on('presence', ({ status, reason }) => event(`${status === 'live' ? 'up' : 'down'} presence ${status} ${reason}`))
  me.on('status', ({ kind, status, reason }) => event(`${status === 'live' ? 'up' : 'down'} ${kind} ${status} ${reason}`))
  me.on('reset', ({ doubt, reason }) => event(`down reset ${doubt} ${reason}`))

  const way = { messages: 0, bytes: 0 }
  let wake
  const arrived = (size) => {
    way.messages--
    way.bytes -= size
    wake?.()
  }
  const post = (bytes) => me.send(other, bytes, options)
  const request = (bytes) => me.request(other, bytes)
  const send = (bytes) => {
    way.messages++
    way.bytes += bytes.length
    post(bytes).then(() => arrived(bytes.length))
    if (way.messages >= most.messages || way.bytes >= most.bytes) return new Promise((done) => (wake = done))
  }
  // A long link needs more in flight. Like the bare subjects, this limits only what has not left (docs/guarantees.md).
  let queued = 0
  const sendBulk = async (bytes) => {
    post(bytes)
    if ((queued += bytes.length) < 3e6) return
    while ((queued = (await me.stats()).sessions.reduce((sum, session) => sum + session.queued, 0)) > 2e6) {
      await new Promise((done) => setTimeout(done, 10))
    }
  }
  const move = async () => {
    await post(new Uint8Array(0))
    if (direct) await moved
  }
  if (role === 'b') await me.explain(me.address) // answered by the module, once it is there
  const sendStream = (source) => me.sendStream(other, source)
  return { address: me.address, send: bulk ? sendBulk : send, post, request, move, sendStream, sendFile: sendStream }
}
