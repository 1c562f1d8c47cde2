<script setup>
import { connect } from "hyroute";
import { onMounted, onUnmounted, reactive, ref } from "vue";

const peer = "hyperty://localhost/angular";
const me = ref();
const room = ref();
const messages = reactive([]);
const lines = reactive([]);

let connecting;
onMounted(async () => {
  connecting = connect(new URLSearchParams(location.search).get("node"), { name: "vue" });
  me.value = await connecting;
  me.value.on("message", (message) => void messages.push(message));
  me.value.on("stream", async (stream) => lines.push(`stream: ${await (await stream.blob()).text()}`));
  await me.value.ready;
  lines.push("ready");
});
onUnmounted(() => connecting?.then((runtime) => runtime.close()));

async function open(message) {
  lines.push(`file: ${await message.value.text()}`);
  await message.reply("opened");
}

async function join() {
  room.value = await me.value.join("lobby");
  room.value.on("message", ({ value }) => lines.push(`room: ${value}`));
  await me.value.queue("vue").consume(({ value }) => lines.push(`queue: ${value}`));
  lines.push("joined");
}

const share = () =>
  Promise.all([
    room.value.broadcast("from vue"),
    me.value.queue("angular").send("from vue"),
    me.value.sendStream(peer, new Blob(["from vue"])),
  ]);
</script>

<template>
  <button @click="me.send(peer, 'from vue')">Send</button>
  <input type="file" @change="me.send(peer, $event.target.files[0])" />
  <button @click="join">Join</button>
  <button @click="share">Share</button>
  <p v-for="message in messages">
    <button v-if="message.value.name" @click="open(message)">{{ message.value.name }}</button>
    <template v-else>{{ message.path }}: {{ message.value }}</template>
  </p>
  <p v-for="line in lines">{{ line }}</p>
</template>
