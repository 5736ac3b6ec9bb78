const webSockets = 1;
const retryMs = 1000;
const probeTimeoutMs = 5000;
const typingPauseMs = 200;
const heartbeatMs = 1000;
const maxMissedBeats = 3;
const offline = document.getElementById("offline");
const silent = document.getElementById("silent");
let typingTimer;
let lastBeat;
let missedBeats = 0;

window.dashboard = {
    setTheme(theme) {
        document.documentElement.dataset.theme = theme;
        localStorage.setItem("theme", theme);
    },

    setTitle(title) {
        document.title = title;
    },

    // The editor's text bypasses data binding, whose messages are limited to 32 KiB.
    write(editor, text) {
        const draft = drafts.read(editor.dataset.draft);
        editor.value = draft ?? text;
        editor.setSelectionRange(0, 0);
        if (draft !== null) {
            drafts.mark(editor);
        }

        if (editor.value) {
            editor.focus();
        }
    },

    // Blazor can't stream zero bytes, so one byte precedes the text.
    read(editor) {
        return new TextEncoder().encode(" " + editor.value);
    },

    // Scrolls only the tree. On a phone, scrollIntoView would also move the page away from the entry.
    revealSelected() {
        const row = document.querySelector(".tree .selected");
        if (row) {
            const tree = row.parentElement;
            const top = row.getBoundingClientRect().top - tree.getBoundingClientRect().top;
            if (top < 0 || top + row.offsetHeight > tree.clientHeight) {
                tree.scrollTop += top - tree.clientHeight / 2;
            }
        }
    },

    async download(fileName, content) {
        const link = document.createElement("a");
        link.href = URL.createObjectURL(new Blob([await content.arrayBuffer()], { type: "application/octet-stream" }));
        link.download = fileName;
        link.click();
        URL.revokeObjectURL(link.href);
    },
};

// The conflict screen compares the stored value with the text as it is now.
addEventListener("input", () => {
    clearTimeout(typingTimer);
    typingTimer = setTimeout(() => offline.hidden && document.getElementById("compare")?.click(), typingPauseMs);
});

function showWarning(warning) {
    warning.querySelector(".other-members")?.remove();
    const members = document.querySelector("#app .other-members")?.cloneNode(true);
    if (members) {
        for (const link of members.querySelectorAll("a")) {
            link.href += location.href.slice(document.baseURI.length);
        }

        members.hidden = false;
        warning.append(members);
    }

    warning.hidden = false;
}

// A hung member closes no connection, and Blazor gives it up only after 30 seconds. A shorter timeout would end the
// pages on a slow link, with their dialogs. So the page only warns, and goes on when the next heartbeat arrives.
setInterval(() => {
    const beat = document.getElementById("heartbeat")?.dataset.beat;
    missedBeats = beat && beat === lastBeat ? missedBeats + 1 : 0;
    lastBeat = beat;
    if (missedBeats < maxMissedBeats || !offline.hidden) {
        silent.hidden = true;
    } else if (silent.hidden) {
        showWarning(silent);
    }
}, heartbeatMs);

// While the member is down, a proxy answers in its place, with 502 or the like. A reload would replace this page by the
// proxy's error page, which never tries again.
function isReachable() {
    const options = { method: "HEAD", cache: "no-store", signal: AbortSignal.timeout(probeTimeoutMs) };
    return fetch("assets/logo.svg", options).then(reply => reply.status < 500, () => false);
}

// A circuit ends with its connection. Reloading opens a new one, or shows the sign-in form.
async function reloadWhenReachable() {
    if (!offline.hidden) {
        return;
    }

    showWarning(offline);
    do {
        await new Promise(resolve => setTimeout(resolve, retryMs));
    } while (!(await isReachable()));

    if (!drafts.tryReload()) {
        document.getElementById("waiting").hidden = true;
        document.getElementById("held").hidden = false;
    }
}

Blazor.start({
    configureSignalR: builder => builder.withUrl("_blazor", { skipNegotiation: true, transport: webSockets }),
    reconnectionHandler: { onConnectionDown: reloadWhenReachable, onConnectionUp() {} },
})
    .then(() =>
        Blazor.rootComponents.add(document.getElementById("app"), "app", {
            isDark: document.documentElement.dataset.theme === "dark",
        }))
    .catch(reloadWhenReachable);
