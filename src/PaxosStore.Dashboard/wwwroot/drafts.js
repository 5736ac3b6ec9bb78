// The member forgets a page when its connection ends, so only the browser can keep what was typed. A field with the
// attribute data-draft is copied to the tab's session storage, which outlasts a reload and a new sign-in.
//
// Each element whose content would be missed has the attribute data-unsaved. Its value is "kept" if a reload brings the
// content back. That is not so for a password, which must not be stored, or for a text that exceeds the storage.
//
// A sign-in can end while the page is not running, and the next user may then sign in to the same tab. So each key
// begins with its owner, and a page deletes the drafts of all other owners before it shows anything.
const draftPrefix = "draft of ";
const oversized = new Map();
const otherTabs = new BroadcastChannel("draft owner");
let ownPrefix = null;
let isLeavingSafely = false;

function dropDraftsExcept(prefix) {
    for (const key of Object.keys(sessionStorage)) {
        if (key.startsWith(draftPrefix) && (prefix === null || !key.startsWith(prefix))) {
            sessionStorage.removeItem(key);
        }
    }
}

// All tabs share one sign-in. When another tab signs out or shows another user, this one must not go on showing a
// typed password or a new token's secret, although it would otherwise wait with its reload until they are copied.
otherTabs.onmessage = ({ data: prefix }) => {
    if (ownPrefix !== null && prefix !== ownPrefix) {
        dropDraftsExcept(prefix);
        document.getElementById("app").hidden = true;
        isLeavingSafely = true;
        location.reload();
    }
};

window.drafts = {
    open(owner) {
        ownPrefix = `${draftPrefix}${owner}: `;
        dropDraftsExcept(ownPrefix);
        otherTabs.postMessage(ownPrefix);
    },

    has: key => drafts.read(key) !== null,

    read: key => oversized.get(key) ?? sessionStorage.getItem(ownPrefix + key),

    keep(key, text) {
        drafts.drop(key);
        try {
            sessionStorage.setItem(ownPrefix + key, text);
        } catch (error) {
            if (error.name !== "QuotaExceededError") {
                throw error;
            }

            oversized.set(key, text);
        }
    },

    drop(key) {
        oversized.delete(key);
        sessionStorage.removeItem(ownPrefix + key);
    },

    mark(field) {
        field.dataset.unsaved = field.dataset.draft && !oversized.has(field.dataset.draft) ? "kept" : "";
    },

    // Reloads the page unless that would lose something. Returns whether it does.
    tryReload() {
        isLeavingSafely = oversized.size === 0 && !document.querySelector('[data-unsaved=""]');
        if (isLeavingSafely) {
            location.reload();
        }

        return isLeavingSafely;
    },
};

addEventListener("input", ({ target }) => {
    const isInDialog = target.closest(".mud-dialog") !== null;
    const key = target.dataset.draft;
    if (isInDialog && target.value === "") {
        delete target.dataset.unsaved;
        drafts.drop(key);
    } else if (isInDialog || key) {
        if (key) {
            drafts.keep(key, target.value);
        }

        drafts.mark(target);
    }
});

addEventListener("beforeunload", event => {
    if (!isLeavingSafely && document.querySelector("[data-unsaved]")) {
        event.preventDefault();
    }
});

// Escape closes only a dialog in which nothing was typed. This listener runs before the dialog's own.
addEventListener(
    "keydown",
    event => {
        if (event.key === "Escape" && document.querySelector(".mud-dialog [data-unsaved]")) {
            event.stopPropagation();
        }
    },
    { capture: true });

// Who signs out leaves no drafts behind, in any tab.
addEventListener("submit", event => {
    if (event.target.id !== "sign-out") {
        return;
    }

    isLeavingSafely = !document.querySelector("[data-unsaved]") || confirm("Sign out, and discard your changes?");
    if (isLeavingSafely) {
        dropDraftsExcept(null);
        otherTabs.postMessage(null);
    } else {
        event.preventDefault();
    }
});
