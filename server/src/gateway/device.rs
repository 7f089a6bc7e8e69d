//! Sanitising of the device properties that a worker reports: plausible values and short strings only.

use shared::wire::DeviceFacts;

pub(super) fn tidy(device: DeviceFacts) -> DeviceFacts {
    let short =
        |text: Option<String>, most: usize| text.filter(|text| text.chars().count() <= most);
    let amount = |number: Option<f64>| number.filter(|number| number.is_finite() && *number >= 0.0);
    DeviceFacts {
        hardware_concurrency: device.hardware_concurrency.filter(|count| *count > 0),
        device_memory_gb: amount(device.device_memory_gb).filter(|memory| *memory > 0.0),
        effective_type: short(device.effective_type, 16),
        downlink_mbps: amount(device.downlink_mbps),
        rtt_ms: amount(device.rtt_ms),
        platform: short(device.platform, 120),
        visibility: short(device.visibility, 24),
        battery_level: amount(device.battery_level).filter(|level| *level <= 1.0),
        save_data: device.save_data,
        charging: device.charging,
        mobile: device.mobile,
        secure_context: device.secure_context,
    }
}
