const webSockets = 1;
const retryMs = 1000;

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
        editor.value = text;
        editor.setSelectionRange(0, 0);
        if (text) {
            editor.focus();
        }
    },

    // Blazor can't stream zero bytes, so one byte precedes the text.
    read(editor) {
        return new TextEncoder().encode(" " + editor.value);
    },

    async download(fileName, content) {
        const link = document.createElement("a");
        link.href = URL.createObjectURL(new Blob([await content.arrayBuffer()], { type: "application/octet-stream" }));
        link.download = fileName;
        link.click();
        URL.revokeObjectURL(link.href);
    },
};

// A circuit ends with its connection. Reloading opens a new one, or shows the sign-in form.
async function reloadWhenReachable() {
    document.getElementById("offline").hidden = false;
    await new Promise(resolve => setTimeout(resolve, retryMs));
    fetch(location.href, { method: "HEAD" }).then(() => location.reload(), reloadWhenReachable);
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
