//! The number of slots of a device, from its cores, memory, network and battery. The caller applies the server's cap.

use shared::cores::{CoreLimit, CoreUse};
use shared::limits::MAX_SLOTS;
use shared::wire::DeviceFacts;

/// Pairs of GiB and slots: a device with less memory than the first gets at most the second.
const MEMORY_CAPS: [(f64, u16); 3] = [(1.5, 2), (3.0, 4), (6.0, 8)];
/// A battery that is not charging allows two slots below the first level and one below the second.
const LOW_BATTERY: (f64, f64) = (0.3, 0.15);

/// Returns a device's slots, 1 to [`MAX_SLOTS`]: its CPU cores, one fewer on a phone, capped by memory, network speed,
/// Save-Data and a low battery. An unknown number of cores gives 1.
pub(crate) fn slots_of(device: &DeviceFacts) -> u16 {
    core_use(device, &[]).used
}

/// Finds the tightest of the device's own limits and `others`. Of equal ones, the first is named.
pub(crate) fn core_use(device: &DeviceFacts, others: &[(CoreLimit, Option<u16>)]) -> CoreUse {
    let total = device
        .hardware_concurrency
        .unwrap_or(1)
        .clamp(1, MAX_SLOTS.into()) as u16;
    let own = [
        (CoreLimit::SmallDevice, device.mobile.then_some(total - 1)),
        (CoreLimit::SmallDevice, by_memory(device)),
        (CoreLimit::Network, by_network(device)),
        (CoreLimit::Battery, by_battery(device)),
    ];
    let mut cores = CoreUse {
        used: total,
        total,
        limit: CoreLimit::SmallDevice,
    };
    for &(limit, most) in own.iter().chain(others) {
        if let Some(most) = most.map(|it| it.max(1)).filter(|it| *it < cores.used) {
            (cores.used, cores.limit) = (most, limit);
        }
    }
    cores
}

fn by_memory(device: &DeviceFacts) -> Option<u16> {
    let memory = device.device_memory_gb?;
    MEMORY_CAPS
        .iter()
        .find(|(below, _)| memory < *below)
        .map(|(_, slots)| *slots)
}

fn by_network(device: &DeviceFacts) -> Option<u16> {
    let by_type = match device.effective_type.as_deref() {
        Some("slow-2g" | "2g") => Some(1),
        Some("3g") => Some(2),
        _ => None,
    };
    let by_save_data = device.save_data.filter(|is_on| *is_on).map(|_| 2);
    [by_type, by_save_data].into_iter().flatten().min()
}

fn by_battery(device: &DeviceFacts) -> Option<u16> {
    let level = device.battery_level?;
    let (two_below, one_below) = LOW_BATTERY;
    match device.charging {
        Some(true) => None,
        Some(false) | None if level < one_below => Some(1),
        Some(false) | None if level < two_below => Some(2),
        Some(false) | None => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn desktop() -> DeviceFacts {
        DeviceFacts {
            hardware_concurrency: Some(12),
            ..DeviceFacts::default()
        }
    }

    #[test]
    fn an_unknown_device_gets_one_slot() {
        assert_eq!(slots_of(&DeviceFacts::default()), 1);
    }

    #[test]
    fn phone_keeps_one_cpu_core_free() {
        let mut device = desktop();
        device.mobile = true;
        assert_eq!(slots_of(&device), 11);
        device.hardware_concurrency = Some(1);
        assert_eq!(slots_of(&device), 1);
    }

    #[test]
    fn memory_caps_slots() {
        for (memory, slots) in [
            (1.0, 2),
            (2.0, 4),
            (4.0, 8),
            (8.0, 12),
            (16.0, 12),
            (64.0, 12),
        ] {
            let device = DeviceFacts {
                device_memory_gb: Some(memory),
                ..desktop()
            };
            assert_eq!(slots_of(&device), slots, "{memory} GiB");
        }
    }

    #[test]
    fn tightest_limit_is_named() {
        let of = |fitting| {
            let cores = core_use(
                &desktop(),
                &[(CoreLimit::Server, Some(8)), (CoreLimit::Memory, fitting)],
            );
            (cores.used, cores.limit)
        };
        assert_eq!(of(None), (8, CoreLimit::Server));
        assert_eq!(of(Some(8)), (8, CoreLimit::Server));
        assert_eq!(of(Some(0)), (1, CoreLimit::Memory));
    }

    #[test]
    fn slow_network_or_save_data_caps_slots() {
        let on = |effective_type: &str| DeviceFacts {
            effective_type: Some(effective_type.to_owned()),
            ..desktop()
        };
        assert_eq!(slots_of(&on("2g")), 1);
        assert_eq!(slots_of(&on("3g")), 2);
        assert_eq!(slots_of(&on("4g")), 12);
        let saving = DeviceFacts {
            save_data: Some(true),
            ..on("4g")
        };
        assert_eq!(slots_of(&saving), 2);
    }

    #[test]
    fn only_a_battery_that_is_not_charging_caps_slots() {
        let at = |level, charging| {
            slots_of(&DeviceFacts {
                battery_level: Some(level),
                charging,
                ..desktop()
            })
        };
        assert_eq!(at(0.1, Some(false)), 1);
        assert_eq!(at(0.2, None), 2);
        assert_eq!(at(0.5, Some(false)), 12);
        assert_eq!(at(0.1, Some(true)), 12);
    }

    #[test]
    fn slots_are_capped_at_the_protocol_maximum() {
        let device = DeviceFacts {
            hardware_concurrency: Some(100_000),
            ..DeviceFacts::default()
        };
        assert_eq!(slots_of(&device), MAX_SLOTS);
    }
}
