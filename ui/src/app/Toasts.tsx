import { Notification, Portal } from "@mantine/core";
import { hideNotification, useNotifications, type NotificationData } from "@mantine/notifications";
import { useEffect, useState } from "react";

const VISIBLE_MS = 4_000;

/** Shows the notifications. Mantine's own container would add an animation library to every page. */
export function Toasts() {
  const { notifications } = useNotifications();
  return (
    <Portal>
      <div className="toasts">
        {notifications.map((notification) => (
          <Toast key={notification.id} {...notification} />
        ))}
      </div>
    </Portal>
  );
}

function Toast({ id = "", color, message }: NotificationData) {
  const [isHovered, setHovered] = useState(false);
  useEffect(() => {
    if (isHovered) return undefined;
    const timer = setTimeout(() => hideNotification(id), VISIBLE_MS);
    return () => clearTimeout(timer);
  }, [id, isHovered]);
  return (
    <Notification
      {...(color === undefined ? {} : { color })}
      onClose={() => hideNotification(id)}
      onMouseEnter={() => setHovered(true)}
      onMouseLeave={() => setHovered(false)}
    >
      {message}
    </Notification>
  );
}
